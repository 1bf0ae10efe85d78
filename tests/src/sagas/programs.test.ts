import assert from 'node:assert/strict';
import { test } from 'node:test';
import { diedEverywhere } from '../engine/died-everywhere.ts';
import { deathSites } from './play.ts';
import { PROGRAMS, proveSagas } from './proof.ts';

/**
 * The value of TEST_SCHEDULES in `npm test -- --lane deep`. At this value, the test runs more scenarios and requires a
 * crash at every await.
 */
const DEEP = 3_000;
const DEEP_PROGRAMS = Number(process.env['TEST_PROGRAMS'] ?? 10_000);
const SCHEDULES = Number(process.env['TEST_SCHEDULES'] ?? PROGRAMS.numRuns);
const numRuns = SCHEDULES >= DEEP ? Math.max(SCHEDULES, DEEP_PROGRAMS) : SCHEDULES;
/** A failure prints the seed and the program. */
const seed = Number(process.env['TEST_SEED'] ?? PROGRAMS.seed);

test('under random faults, each saga completes or compensates without duplicate or partial effects', async (t) => {
  const { failure, deaths } = await proveSagas({ seed, numRuns });
  t.diagnostic(`${numRuns} programs`);
  assert.equal(failure, undefined, failure);
  const counts = deathSites.map((site) => [site, deaths[site] ?? 0] as const);
  diedEverywhere(t, counts, SCHEDULES >= DEEP);
});

test('S18: no saga ends with a wrong result if the record of a completed step is lost', async () => {
  const { failure } = await proveSagas({ seed, numRuns: Math.ceil(numRuns / 5), forgets: true });
  assert.equal(failure, undefined, failure);
});
