/** Compares Desk's prediction for the retry of a dead letter with what the real consumer then does. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { FUNCTION_KINDS } from '#shared/config/index.ts';
import { byDepth, SEED } from '#shared/fixtures/depth.ts';
import { RECORDED_SEED } from '../../engine/catch-mutants.ts';
import { CONSUMERS, historiesOf } from './cases.ts';
import { isRight, player } from './play.ts';

const RUNS = 40;

test('the consumers include every kind of function', () => {
  const kinds = new Set(CONSUMERS.flatMap(({ entry }) => entry.kind ?? []));
  assert.deepEqual(kinds, new Set(FUNCTION_KINDS));
});

for (const consumer of CONSUMERS) {
  test(`Desk predicts each retry at a ${consumer.name}`, async () => {
    const play = player(consumer);
    const predictions = new Set<string>();
    const property = fc.asyncProperty(historiesOf(consumer), async (history) => {
      const played = await play(history);
      predictions.add(`${played.prediction}: ${played.note}`);
      assert.ok(isRight(played), JSON.stringify(played));
    });
    // Only a fixed seed is certain to reach the rare predictions.
    await fc.assert(property, { seed: RECORDED_SEED, numRuns: RUNS });
    const missed = consumer.reaches.filter((name) => ![...predictions].some((text) => text.includes(name)));
    assert.deepEqual(missed, [], 'the histories must reach these predictions');
    if (SEED !== RECORDED_SEED) await fc.assert(property, { seed: SEED, numRuns: byDepth(RUNS, 300) });
  });
}
