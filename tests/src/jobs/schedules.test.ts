import assert from 'node:assert/strict';
import { test } from 'node:test';
import { diedEverywhere } from '../engine/died-everywhere.ts';
import { prove } from './proof.ts';
import { sites } from './schedule.ts';

/**
 * With at least this many schedules, the test requires crashes at every store request. `npm test -- --lane deep` runs
 * 10,000 schedules, or `TEST_PROGRAMS` if it is set.
 */
const DEEP = 3_000;
const ASKED = Number(process.env['TEST_SCHEDULES'] ?? 300);
const SCHEDULES = ASKED < DEEP ? ASKED : Number(process.env['TEST_PROGRAMS'] ?? Math.max(ASKED, 10_000));
/** The seed is fixed, so that the crash counts are the same in each run. A failure prints the seed and the schedule. */
const SEED = Number(process.env['TEST_SEED'] ?? 20_260_101);

test(`the job invariants hold in ${SCHEDULES} random schedules with crashes at every request`, async (t) => {
  const { failure, deaths } = await prove({ seed: SEED, numRuns: SCHEDULES });
  assert.equal(failure, undefined, failure);
  const counts = sites.map((site) => [site, deaths[site] ?? 0] as const);
  diedEverywhere(t, counts, SCHEDULES >= DEEP);
});
