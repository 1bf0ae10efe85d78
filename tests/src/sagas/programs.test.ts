import assert from 'node:assert/strict';
import { test } from 'node:test';
import { byDepth, SEED } from '#shared/fixtures/depth.ts';
import { diedEverywhere } from '../engine/died-everywhere.ts';
import { deathSites } from './play.ts';
import { proveSagas } from './proof.ts';

const numRuns = byDepth(300, 10_000);

test('under random faults, each saga completes or compensates without duplicate or partial effects', async (t) => {
  const { failure, deaths } = await proveSagas({ seed: SEED, numRuns });
  t.diagnostic(`${numRuns} programs`);
  assert.equal(failure, undefined, failure);
  const counts = deathSites.map((site) => [site, deaths[site] ?? 0] as const);
  diedEverywhere(t, counts);
});

test('S18: no saga ends with a wrong result if the record of a completed step is lost', async () => {
  const { failure } = await proveSagas({ seed: SEED, numRuns: Math.ceil(numRuns / 5), forgets: true });
  assert.equal(failure, undefined, failure);
});
