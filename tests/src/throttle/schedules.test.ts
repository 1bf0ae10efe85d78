import assert from 'node:assert/strict';
import { test } from 'node:test';
import { byDepth, SEED } from '#shared/fixtures/depth.ts';
import { diedEverywhere } from '../engine/died-everywhere.ts';
import { asBuilt, play } from './play.ts';
import { prove } from './proof.ts';
import { PLACES } from './schedule.ts';

const SCHEDULES = byDepth(300, 3_000);

test(`the throttle middleware keeps its invariants in ${SCHEDULES} random schedules with crashes, duplicates, outages and wrong clocks`, async (t) => {
  const { failure, deaths } = await prove({ seed: SEED, numRuns: SCHEDULES });
  assert.equal(failure, undefined, failure);
  const counts = PLACES.map((place) => [place, deaths[place] ?? 0] as const);
  diedEverywhere(t, counts);
});

test('every message runs after an outage of the queue has wasted hours of slots', async () => {
  const floods = [{ key: 'a', messages: 14, copies: 2, atMs: 0 }];
  const outages = [{ part: 'queue', atMs: 0, forMs: 180_000 }] as const;
  const trouble = { faults: [], deaths: [], outages, clockErrorsMs: [], failures: [], lostAcks: [] };
  assert.deepEqual(
    await play(asBuilt, { limit: 1, burst: 1, expiresAfterMs: undefined, floods, trouble }),
    [],
  );
});
