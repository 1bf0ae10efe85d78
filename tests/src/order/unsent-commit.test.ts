/** Tests a commit that the store rejects without sending it. Such a commit can never be applied. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { sleep } from '#shared/core/clock.ts';
import { storeUnavailable, UnsentWriteError } from '#shared/core/errors.ts';
import { bench, kindOf } from './bench.ts';
import type { Store } from './faulty-store.ts';

test('P17: a delivery whose lease commit was never sent fails after one timeout', async () => {
  const { clock, worker } = bench();
  let isSilent = false;
  const wrap = (store: Store): Store => ({
    ...store,
    async commit() {
      isSilent = true;
      throw new UnsentWriteError('STORE_UNAVAILABLE', 'no room');
    },
    async read(ref) {
      if (!isSilent) return store.read(ref);
      await sleep(clock, 10_000);
      throw storeUnavailable('no reply');
    },
  });
  assert.equal(kindOf(await clock.until(worker({ wrap }).deliver(1))), 'retry STORE_UNAVAILABLE');
  // Only a worker that may hold the lease retries after a timeout.
  assert.equal(clock.monotonic(), 10_000);
});
