import assert from 'node:assert/strict';
import { test } from 'node:test';
import { byDepth, SEED } from '#shared/fixtures/depth.ts';
import { diedEverywhere } from '../engine/died-everywhere.ts';
import { prove } from './proof.ts';
import { sites } from './schedule.ts';
import { proveTold } from './trigger-proof.ts';

const SCHEDULES = byDepth(300, 3_000);

test(`the outbox invariants hold in ${SCHEDULES} random schedules with crashes at every request`, async (t) => {
  const { failure, deaths } = await prove({ seed: SEED, numRuns: SCHEDULES });
  assert.equal(failure, undefined, failure);
  const counts = sites.map((site) => [site, deaths[site] ?? 0] as const);
  diedEverywhere(t, counts);
});

/**
 * The number of schedules that include trigger events. Fewer are needed, because trigger events only change what
 * happens between relay passes.
 */
const TOLD = Math.ceil(SCHEDULES / 3);

test(`the outbox invariants hold in ${TOLD} schedules with lost, late and duplicate trigger events`, async () => {
  const { failure } = await proveTold({ seed: SEED, numRuns: TOLD });
  assert.equal(failure, undefined, failure);
});
