import assert from 'node:assert/strict';
import { test } from 'node:test';
import { catchMutants } from '../engine/catch-mutants.ts';
import { diedEverywhere } from '../engine/died-everywhere.ts';
import { playRows, rowMutants, rowsAsBuilt } from './row-play.ts';
import { proveRows, rowPlaces } from './row-proof.ts';
import { schedules } from './schedule.ts';

/**
 * `npm test -- --lane deep` runs this many simulations. It then also requires that a process crashed at every await at
 * least once.
 */
const DEEP = 3_000;
const SCHEDULES = Number(process.env['TEST_SCHEDULES'] ?? 300);
/**
 * The seed is fixed, so that every test run produces the same crash counts. A failure prints the seed and the schedule.
 */
const SEED = Number(process.env['TEST_SEED'] ?? 20_260_101);

test(`the row-based store keeps every invariant in ${SCHEDULES} random schedules with crashes`, async (t) => {
  const { failure, deaths } = await proveRows({ seed: SEED, numRuns: SCHEDULES });
  assert.equal(failure, undefined, failure);
  const counts = rowPlaces().map(
    ({ site, name, when }) => [`${when} ${name} (${site})`, deaths[`${when} ${site}`] ?? 0] as const,
  );
  diedEverywhere(t, counts, SCHEDULES >= DEEP);
});

catchMutants({ asBuilt: rowsAsBuilt, mutants: rowMutants, schedules, play: playRows });
