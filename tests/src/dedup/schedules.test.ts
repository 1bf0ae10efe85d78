import assert from 'node:assert/strict';
import { test } from 'node:test';
import { diedEverywhere } from '../engine/died-everywhere.ts';
import { everyPlace } from './await-sites.ts';
import { prove } from './proof.ts';

/**
 * The number of random schedules that `npm test -- --lane deep` runs. With this many, the test also requires that every
 * await was hit by at least one simulated crash.
 */
const DEEP = 3_000;
const SCHEDULES = Number(process.env['TEST_SCHEDULES'] ?? 300);
/** The seed is fixed, so that the crash counts are the same in each run. A failure prints the seed and the schedule. */
const SEED = Number(process.env['TEST_SEED'] ?? 20_260_101);

test(`deduplication keeps every invariant in ${SCHEDULES} random schedules with crashes`, async (t) => {
  const { failure, deaths } = await prove({ seed: SEED, numRuns: SCHEDULES });
  assert.equal(failure, undefined, failure);
  const counts = everyPlace().map(
    ({ site, name, when }) => [`${when} ${name} (${site})`, deaths[`${when} ${site}`] ?? 0] as const,
  );
  diedEverywhere(t, counts, SCHEDULES >= DEEP);
});
