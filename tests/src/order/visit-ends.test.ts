/**
 * Tests when a sweep stops working on a stream, and the state that it leaves. Includes streams whose messages are
 * suspected of a crash and must run one at a time.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { sleep } from '#shared/core/clock.ts';
import { storeUnavailable } from '#shared/core/errors.ts';
import { ack } from '#shared/core/outcome.ts';
import { streamPolicy } from '#shared/order/stream/options.ts';
import { bench, type Bench, CONSUMER, kindOf, LEASE_MS, messageOf, REF } from './bench.ts';
import type { Store } from './faulty-store.ts';
import { made } from '#shared/fixtures/stream-samples.ts';
import { contextFor } from './schedule.ts';
import { streamWorkers } from '#shared/order/worker/stream-workers.ts';

test('a sweep leaves a stream immediately if deliveries are already running its messages', async () => {
  const { clock, store } = bench();
  const workers = streamWorkers(streamPolicy(store, { clock }));
  const slow = async () => {
    await sleep(clock, 300);
    return ack();
  };
  const deliver = (number: number) =>
    workers.deliver(messageOf(number), { key: 'k', number }, contextFor(clock, 60_000, CONSUMER), slow);
  const visited = workers.visit(REF, contextFor(clock, 2_000, CONSUMER), slow).then(() => clock.monotonic());
  const outcomes = [deliver(1)];
  for (let number = 2; number <= 20; number += 1) {
    await clock.advance(290);
    outcomes.push(deliver(number));
  }
  await clock.advance(10_000);
  assert.equal(await visited, 0);
  for (const one of outcomes) assert.equal((await one).kind, 'ack');
});

test("after a crash, one stream's failing commit does not keep other interrupted streams from running", async () => {
  const { clock, store, worker } = bench();
  const suspect = { attempts: 2, suspectsTo: 1 };
  for (const [index, key] of ['a', 'b'].entries())
    await made(store, { ...suspect, readyAt: index + 1, held: 1 }, [1], key);
  const failing = (plain: Store): Store => ({
    ...plain,
    commit: (ref, ...rest) =>
      ref.key === 'a' ? Promise.reject(storeUnavailable('down')) : plain.commit(ref, ...rest),
  });
  const swept = worker({ wrap: failing }).sweep();
  const result = await Promise.race([swept, clock.advance(120_000).then(() => undefined)]);
  assert.deepEqual([result?.failed, result?.done], [1, 1]);
});

/**
 * Crashes a process during message 1 of each stream. These messages are then suspected of the crash and must run one at
 * a time.
 */
async function suspects(made: Bench, keys: readonly string[]): Promise<void> {
  for (const key of keys) {
    void made.worker({ faults: { 'commit 1': { kind: 'crash', when: 'after' } } }).deliver(1, { key });
  }
  await made.clock.advance(2 * LEASE_MS);
}

test('deliveries return immediately while their stream waits to run exclusively after a crash', async () => {
  const made = bench({ retry: { maxAttempts: 2 } });
  const { clock, state, runs } = made;
  await suspects(made, ['a', 'b']);
  const { deliver, sweep } = made.worker({
    handler: async (message) => {
      runs.push(`begins ${message.attributes.sequenceKey}`);
      await sleep(clock, 8_000);
      runs.push('ends');
      return ack();
    },
  });
  for (const key of ['a', 'b']) assert.equal(kindOf(await deliver(1, { key })), 'ack held');
  runs.length = 0;
  const swept = sweep();
  await clock.advance(1_000);
  const from = clock.monotonic();
  const waits = runs.includes('begins a') ? 'b' : 'a';
  for (const number of [1, 3]) assert.equal(kindOf(await deliver(number, { key: waits })), 'ack held');
  assert.equal(kindOf(await deliver(1, { key: waits, content: 'b' })), 'deadLetter SEQUENCE_CONFLICT');
  assert.equal(clock.monotonic(), from, 'while the other one still runs');
  assert.equal((await clock.until(swept)).done, 2);
  const order = runs.filter((run) => /begins|ends/.test(run)).map((run) => run.split(' ')[0]);
  assert.deepEqual(order, ['begins', 'ends', 'begins', 'ends'], 'one after the other');
  assert.deepEqual([state('a').last, state('b').last], [1, 1]);
});

test('a message suspected of a crash returns retry if it times out while waiting to run exclusively', async () => {
  const made = bench({ retry: { maxAttempts: 2 }, maxHeldBytes: 1 });
  const { clock, state } = made;
  await suspects(made, ['a', 'b']);
  // The sweep takes over each stream, finds it empty and releases it. The redelivered message is too large to hold, so
  // its delivery must start it.
  await made.worker().sweep();
  const { deliver } = made.worker({
    handler: async () => {
      await sleep(clock, 8_000);
      return ack();
    },
  });
  const runs = deliver(1, { key: 'a' });
  await clock.advance(1_000);
  const waits = deliver(1, { key: 'b', limitMs: 3_000 });
  await clock.advance(3_000);
  assert.equal(kindOf(await waits), 'retry LEASE_LOST');
  const comes = deliver(1, { key: 'b' });
  await clock.advance(1_000);
  assert.deepEqual([state('b').last, state('b').lease], [0, null], 'not beside the other one');
  assert.deepEqual(
    [kindOf(await clock.until(runs)), kindOf(await clock.until(comes))],
    Array(2).fill('ack handled'),
  );
  assert.deepEqual([state('a').last, state('b').last], [1, 1]);
});
