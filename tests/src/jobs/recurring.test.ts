import assert from 'node:assert/strict';
import { test } from 'node:test';
import { catchMutants } from '../engine/catch-mutants.ts';
import { diedEverywhere } from '../engine/died-everywhere.ts';
import { search } from '../engine/search.ts';
import { mutants } from './recurring-mutants.ts';
import { asBuilt, play, schedules, sites } from './recurring-play.ts';

/** `npm run test:deep` takes 3,000, with which each request must be died at. */
const DEEP = 3_000;
const SCHEDULES = Number(process.env['TEST_SCHEDULES'] ?? 300);
const SEED = Number(process.env['TEST_SEED'] ?? 20_260_101);

// Before the first test, from which on node:test follows every promise, and without the traces of planted faults.
Error.stackTraceLimit = 0;
const runs = { seed: SEED, numRuns: SCHEDULES };
const { failure, deaths } = await search(schedules, (one, died) => play(asBuilt, one, died), runs);

test(`T33: ${SCHEDULES} random schedules of workers that die make one job for each due time`, (t) => {
  assert.equal(failure, undefined, failure);
  const counts = sites.map((site) => [site, deaths[site] ?? 0] as const);
  diedEverywhere(t, counts, SCHEDULES >= DEEP);
});

catchMutants({ asBuilt, mutants, schedules, play }, { seed: SEED, numRuns: 60 });
