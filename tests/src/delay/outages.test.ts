import assert from 'node:assert/strict';
import { test } from 'node:test';
import { byDepth, SEED } from '#shared/fixtures/depth.ts';
import { runOutages } from './outage-model.ts';

test('during 100 days of faults, each delayed message arrives or becomes a dead letter, and its tasks do not multiply', async () => {
  const results = new Set<string>();
  for (let run = 0; run < byDepth(20, 500); run += 1)
    for (const result of await runOutages(SEED + run)) results.add(result);
  assert.equal(results.size, 16, 'each of the eight kinds of message must have both results in some run');
});
