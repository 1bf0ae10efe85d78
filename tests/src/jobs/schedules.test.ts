import assert from 'node:assert/strict';
import { test } from 'node:test';
import { byDepth, SEED } from '#shared/fixtures/depth.ts';
import { diedEverywhere } from '../engine/died-everywhere.ts';
import { prove } from './proof.ts';
import { sites } from './schedule.ts';

const SCHEDULES = byDepth(300, 10_000);

test(`the job invariants hold in ${SCHEDULES} random schedules with crashes at every request`, async (t) => {
  const { failure, deaths } = await prove({ seed: SEED, numRuns: SCHEDULES });
  assert.equal(failure, undefined, failure);
  const counts = sites.map((site) => [site, deaths[site] ?? 0] as const);
  diedEverywhere(t, counts);
});
