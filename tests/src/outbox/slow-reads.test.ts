/** The outbox simulation with rows so large that a read of more than one always times out. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { sleep } from '#shared/core/clock.ts';
import { storeUnavailable } from '#shared/core/errors.ts';
import type { MemoryOutbox } from '#shared/outbox/memory/index.ts';
import { SEED } from '#shared/fixtures/depth.ts';
import { search } from '../engine/search.ts';
import { asBuilt, play, type Way } from './play.ts';
import { schedules } from './schedule.ts';

const READ_TIMEOUT_MS = 5_000;

test('B8: every row is published in order although reads of several rows time out', async () => {
  let timeouts = 0;
  const slowReads: Way = {
    start(parts) {
      const after: MemoryOutbox['after'] = async (...query) => {
        const rows = await parts.store.after(...query);
        if (rows.length <= 1) return rows;
        timeouts += 1;
        await sleep(parts.clock, READ_TIMEOUT_MS);
        throw storeUnavailable('The read timed out.');
      };
      return asBuilt.start({ ...parts, store: { ...parts.store, after } });
    },
  };
  const runs = { seed: SEED, numRuns: 20 };
  const { failure } = await search(schedules, (schedule) => play(slowReads, schedule), runs);
  assert.equal(failure, undefined, failure);
  assert.ok(timeouts > runs.numRuns, `only ${timeouts} reads timed out`);
});
