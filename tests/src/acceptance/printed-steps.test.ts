import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseSteps } from './printed-steps.ts';

test('rejects a printed command that could reach another project', () => {
  for (const flags of [
    '--region=us-central',
    '--project=scratch-2',
    '--project=scratch --project shop',
    '--project=scratch --billing-project=shop',
  ])
    assert.throws(() => parseSteps(`Run "gcloud app create ${flags}".`, 'scratch'), /must name only/, flags);
});

test('rejects a dry run that prints no command', () => {
  assert.throws(() => parseSteps('Dry run: nothing was changed.', 'scratch'), /no gcloud command/);
});
