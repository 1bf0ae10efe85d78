import assert from 'node:assert/strict';
import { test } from 'node:test';
import { byDepth, SEED } from '#shared/fixtures/depth.ts';
import { diedEverywhere } from '../engine/died-everywhere.ts';
import { prove } from './proof.ts';
import { PLACES } from './schedule.ts';

const SCHEDULES = byDepth(300, 3_000);

test(`the latest middleware keeps its invariants in ${SCHEDULES} random schedules with crashes`, async (t) => {
  const { failure, deaths } = await prove({ seed: SEED, numRuns: SCHEDULES });
  assert.equal(failure, undefined, failure);
  const counts = PLACES.map((place) => [place, deaths[place] ?? 0] as const);
  diedEverywhere(t, counts);
});
