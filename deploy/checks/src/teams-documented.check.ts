/** Checks the two blocks of docs/deploy/teams.md that are not complete config files. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { test } from 'node:test';
import { load } from '../../src/config/config-fixture.ts';
import { blocksRunBy } from '../../../examples/src/code-blocks.ts';

const [staging = '', workflow = ''] = blocksRunBy('docs/deploy/teams.md', import.meta.url);

test('the staging file has the subscribers of its base in another project', () => {
  load('project: my-shop\nsubscribers: { billing: { topic: orders } }', 'pubsub-guarantees.yaml');
  const { project, subscribers } = load(staging, 'staging.yaml');
  assert.deepEqual([project, Object.keys(subscribers)], ['my-shop-staging', ['billing']]);
});

const lint = spawnSync('actionlint', ['-'], { input: workflow, encoding: 'utf8' });

test('the workflow passes actionlint', {
  skip: lint.error !== undefined && 'actionlint is not installed',
}, () => {
  assert.equal(lint.status, 0, lint.stdout);
});
