import assert from 'node:assert/strict';
import { test } from 'node:test';
import { byDepth, SEED } from '#shared/fixtures/depth.ts';
import { diedEverywhere } from '../engine/died-everywhere.ts';
import { PLACES } from './places.ts';
import { prove } from './proof.ts';

/** About one schedule in 75 crashes at each of the rarest points, so fewer schedules could miss a point. */
const SCHEDULES = byDepth(600, 3_000);

test(`deduplication keeps every invariant in ${SCHEDULES} random schedules with crashes`, async (t) => {
  const { failure, deaths } = await prove({ seed: SEED, numRuns: SCHEDULES });
  assert.equal(failure, undefined, failure);
  const counts = PLACES.map((place) => [place, deaths[place] ?? 0] as const);
  diedEverywhere(t, counts);
});
