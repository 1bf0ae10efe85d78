/** Tests a commit that the store rejects without sending it. Such a commit can never be applied. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { sleep } from '#shared/core/clock.ts';
import { storeUnavailable, UnsentWriteError } from '#shared/core/errors.ts';
import { ack } from '#shared/core/outcome.ts';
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

test('a commit that records a message is sent again without its holds, even if early messages keep arriving', async () => {
  const { clock, worker, state } = bench({ holdsInline: false });
  const earlyOutcomes = [];
  const sendEarly = () => earlyOutcomes.length < 40 && earlyOutcomes.push(deliver(3 + earlyOutcomes.length));
  const wrap = (store: Store): Store => ({
    ...store,
    async commit(ref, expected, change) {
      if (change.create?.length) throw new UnsentWriteError('STORE_UNAVAILABLE', 'no room');
      return store.commit(ref, expected, change);
    },
    async read(ref) {
      if (earlyOutcomes.length > 0) sendEarly();
      await sleep(clock, 15);
      return store.read(ref);
    },
  });
  const { deliver } = worker({ wrap, handler: async () => (sendEarly(), await sleep(clock, 15), ack()) });
  assert.equal(kindOf(await clock.until(deliver(1))), 'ack handled');
  assert.ok(earlyOutcomes.length <= 3, `${earlyOutcomes.length} messages arrived first.`);
  assert.deepEqual([kindOf(await earlyOutcomes[0]), state().last], ['retry STORE_UNAVAILABLE', 1]);
});
