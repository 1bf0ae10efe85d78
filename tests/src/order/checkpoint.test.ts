/**
 * Tests checkpoints, which are commits made while a handler runs. Covers how often they occur and what happens if the
 * lease is lost.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { sleep } from '#shared/core/clock.ts';
import { storeUnavailable } from '#shared/core/errors.ts';
import { ack, retry } from '#shared/core/outcome.ts';
import { bench, kindOf, REF } from './bench.ts';
import type { Store } from './faulty-store.ts';
import { patchOf } from '#shared/fixtures/stream-samples.ts';

test('messages that arrive during a slow handler are held with about one commit per second', async () => {
  const { clock, worker } = bench();
  let commits = 0;
  const counted = (store: Store): Store => ({
    ...store,
    commit: (...args) => {
      commits += 1;
      return store.commit(...args);
    },
  });
  const slow = async () => {
    await sleep(clock, 8_000);
    return ack();
  };
  const { deliver } = worker({ wrap: counted, handler: slow });
  const first = deliver(1);
  const others = [];
  for (let index = 0; index < 300; index += 1) {
    others.push(deliver(3 + index));
    await clock.advance(20);
  }
  assert.ok(commits >= 5 && commits <= 7, `${commits} commits in six seconds`);
  assert.equal(kindOf(await clock.until(first)), 'ack handled');
  for (const one of others) assert.equal(kindOf(await clock.until(one)), 'ack held');
});

test('a handler is aborted as soon as a commit during its run shows that the lease is lost', async () => {
  const { clock, worker, store, state } = bench();
  let abortedAt = Infinity;
  const { deliver } = worker({
    handler: async (_, { signal }) => {
      await sleep(clock, 10_000, signal);
      if (signal.aborted) abortedAt = clock.monotonic();
      return signal.aborted ? retry(signal.reason) : ack();
    },
  });
  const first = deliver(1);
  await clock.advance(100);
  // Simulates a restore from a backup in which the stream had no lease.
  const { version } = await store.read(REF);
  await store.commit(REF, { version, state: state() }, { patch: patchOf({ lease: null, readyAt: null }) });
  const ahead = deliver(3);
  assert.equal(kindOf(await clock.until(ahead)), 'ack held');
  assert.equal(kindOf(await clock.until(first)), 'retry LEASE_LOST');
  assert.ok(abortedAt <= 2_000, `${abortedAt} ms`);
});

test("a stream's last delivery returns only after the lease is released, even after a commit conflict", async () => {
  const { clock, worker, state } = bench();
  const { deliver } = worker({ callMs: 100, handler: () => sleep(clock, 1_100).then(() => ack()) });
  const answers = [deliver(1)];
  await clock.advance(250);
  answers.push(deliver(3));
  // Another process stores a held message, so this process's checkpoint commit conflicts and must be planned again.
  await clock.until(worker().deliver(4));
  const kinds = (await clock.until(Promise.all(answers))).map(kindOf);
  // The lease must be released by now, because a Cloud Function instance may be frozen once its deliveries have
  // returned.
  assert.deepEqual([kinds, state().last, state().lease], [['ack handled', 'ack held'], 1, null]);
});

test('the next message waits for the running handler after a checkpoint has failed', async () => {
  const { clock, worker, runs } = bench();
  let commits = 0;
  const wrap = (store: Store): Store => ({
    ...store,
    commit: (...args) => ((commits += 1) === 2 ? Promise.reject(new Error('denied')) : store.commit(...args)),
  });
  const { deliver } = worker({ wrap, handler: () => sleep(clock, 3_000).then(() => ack()) });
  const outcomes = [deliver(1)];
  await clock.advance(100);
  outcomes.push(deliver(2));
  await clock.advance(2_800);
  assert.deepEqual([commits, runs], [2, ['1:a']]);
  assert.deepEqual(await clock.until(Promise.all(outcomes)), [ack(), ack()]);
  assert.deepEqual(runs, ['1:a', '2:a']);
});

test('a stale delivery that hosts held messages waits until their commit is retried', async () => {
  const { clock, worker, runs, state } = bench();
  for (const number of [1, 3]) await worker().deliver(number);
  await worker().streams.skip(REF, 2);
  let commits = 0;
  const wrap = (store: Store): Store => ({
    ...store,
    commit: (...args) =>
      (commits += 1) === 2 ? Promise.reject(storeUnavailable('down')) : store.commit(...args),
  });
  assert.equal(kindOf(await clock.until(worker({ wrap }).deliver(1))), 'ack stale');
  assert.deepEqual([runs, state().last, state().lease], [['1:a', '3:a'], 3, null]);
});
