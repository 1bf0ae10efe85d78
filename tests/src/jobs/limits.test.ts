import assert from 'node:assert/strict';
import { test } from 'node:test';
import { catchMutants } from '../engine/catch-mutants.ts';
import { diedEverywhere } from '../engine/died-everywhere.ts';
import { search } from '../engine/search.ts';
import { mutants } from './limits-mutants.ts';
import { asBuilt, play, schedules, sites } from './limits-play.ts';

/**
 * The number of random schedules that `npm test -- --lane deep` runs. With this many, the test also requires simulated
 * crashes before and after every kind of store request.
 */
const DEEP = 3_000;
/**
 * The default is lower than in other suites, because each schedule simulates three workers that keep polling the store.
 */
const SCHEDULES = Number(process.env['TEST_SCHEDULES'] ?? 100);
const SEED = Number(process.env['TEST_SEED'] ?? 20_260_101);

// For speed, the schedules run without stack traces and before the first test. Once a test has started, node:test
// tracks every promise, which is slow.
Error.stackTraceLimit = 0;
const runs = { seed: SEED, numRuns: SCHEDULES };
const { failure, deaths } = await search(schedules, (one, died) => play(asBuilt, one, died), runs);

test(`T35, T36: crashing workers respect job limits and starve no job in ${SCHEDULES} random schedules`, (t) => {
  assert.equal(failure, undefined, failure);
  const counts = sites.map((site) => [site, deaths[site] ?? 0] as const);
  diedEverywhere(t, counts, SCHEDULES >= DEEP);
});

catchMutants({ asBuilt, mutants, schedules, play }, { seed: SEED, numRuns: 25 });
