/** Workers that are never idle, and sweeps that have more work than time. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { sleep } from '#shared/core/clock.ts';
import { contextFor } from '#shared/core/context.ts';
import { storeUnavailable } from '#shared/core/errors.ts';
import { ack, retry } from '#shared/core/outcome.ts';
import { bench, CONSUMER, LEASE_MS, REF } from './bench.ts';

const FAILED = retry(new Error('down'));

for (const [what, first] of [
  ['has failed', async () => FAILED],
  ['was left by a dead process', () => new Promise<never>(() => {})],
] as const) {
  test(`P19: a message that ${what} is retried even if deliveries arrive faster than commits`, async () => {
    const { clock, worker, state, runs } = bench();
    void worker({ handler: first }).deliver(1);
    await clock.advance(LEASE_MS + 2_000);
    const busy = worker({ callMs: 30 });
    for (let number = 1; number <= 200; number += 1) {
      void busy.deliver(number);
      if (number === 50) void busy.sweep();
      await clock.advance(20);
    }
    assert.ok(state().last > 190, `done up to ${state().last}`);
    await clock.advance(1_000);
    assert.deepEqual(
      runs.slice(1),
      Array.from({ length: 200 }, (_, index) => `${index + 1}:a`),
    );
  });
}

test('P19: a sweep does not wait for a stream that a delivery in its process is about to run', async () => {
  const { clock, worker, state, store, runs } = bench();
  await clock.until(worker().deliver(2));
  await clock.until(worker().streams.skip(REF, 1));
  assert.equal(await clock.until(store.count(CONSUMER, 'due')), 1);
  const slow = worker({
    faults: { 'commit 1': { kind: 'none', beforeMs: 500, afterMs: 0 } },
    handler: () => sleep(clock, 3_000).then(() => ack()),
  });
  void slow.deliver(3);
  await clock.advance(100);
  const { due, done } = await clock.until(slow.sweep());
  assert.deepEqual([due, done, runs, state().last], [1, 0, ['2:a'], 1]);
});

test("P20: a sweep's deadline never aborts a handler that needs less than half of the sweep's time", async () => {
  const { clock, worker, runs, state } = bench({ lease: '5m', retry: { maxAttempts: 2 } });
  const keys = Array.from({ length: 30 }, (_, index) => `k${index}`);
  const failing = worker({ handler: async () => FAILED });
  for (const key of keys) for (const number of [1, 2]) await clock.until(failing.deliver(number, { key }));
  runs.length = 0;
  const healthy = worker({
    handler: ({ attributes }) => sleep(clock, attributes.sequence === '1' ? 7_000 : 21_000).then(() => ack()),
  });
  for (let sweeps = 0; sweeps < 10; sweeps += 1) {
    await clock.advance(300_000);
    await clock.until(healthy.sweep());
  }
  assert.deepEqual([runs.length, keys.filter((key) => state(key).last !== 2)], [60, []]);
});

test('P20: slow gap repairs leave the sweep time to run due messages', async () => {
  const republish = async (): Promise<never> => {
    await sleep(clock, 10_000);
    throw storeUnavailable('the outbox is silent');
  };
  const { clock, worker, state } = bench({ gap: { repair: { republish } } });
  const failing = worker({ handler: async () => FAILED });
  for (let key = 0; key < 50; key += 1) await clock.until(failing.deliver(2, { key: `gap${key}` }));
  await clock.until(failing.deliver(1));
  await clock.advance(301_000);
  const { isWhole } = await clock.until(worker().sweep());
  assert.deepEqual([state().last, isWhole], [1, false]);
});

test('P18: stop() records completed held messages even if the running handler outlasts it', async () => {
  const { clock, worker, state } = bench({ lease: '60s' });
  const { deliver, streams } = worker({
    handler: ({ attributes }) => sleep(clock, attributes.sequence === '5' ? 15_000 : 10).then(() => ack()),
  });
  for (const number of [2, 3, 4, 5]) await clock.until(deliver(number));
  void deliver(1);
  await clock.advance(2_000);
  await clock.until(streams.stop());
  assert.equal(state().last, 4);
});

test('a busy stream is not counted as waiting after its gap has closed', async () => {
  const { clock, worker, store } = bench();
  const { deliver } = worker({ callMs: 30, handler: () => sleep(clock, 200).then(() => ack()) });
  await clock.until(deliver(2));
  for (const number of [1, 3, 4, 5, 6, 7, 8]) {
    void deliver(number);
    await clock.advance(200);
  }
  assert.equal(await clock.until(store.count(CONSUMER, 'waiting')), 0);
});

test('a wake-up runs the first held message of a consumer that joined an existing stream', async () => {
  const { clock, worker, state } = bench({ start: { read: async () => ({ next: 11, epoch: 'e' }) } });
  const { deliver, streams } = worker();
  await clock.until(deliver(10));
  await clock.advance(301_000);
  await clock.until(streams.wake(async () => ack())(REF, contextFor(clock, { consumer: CONSUMER })));
  assert.equal(state().last, 10);
});

test("P19: a sweep finishes once a stream's backlog is cleared, even if new messages keep arriving", async () => {
  const { clock, worker } = bench();
  await clock.until(worker({ handler: async () => FAILED }).deliver(1));
  await clock.advance(3_000);
  const busy = worker({ callMs: 200, handler: () => sleep(clock, 100).then(() => ack()) });
  let done: number | undefined;
  for (let number = 2; number < 100; number += 1) {
    void busy.deliver(number);
    if (number === 10) void busy.sweep().then((swept) => (done = swept.done));
    await clock.advance(150);
  }
  assert.equal(done, 1);
});

test('P16: other streams resume after a message suspected of a crash finishes a long exclusive run', async () => {
  const { clock, worker, state } = bench({ lease: '60s', retry: { maxAttempts: 2 } });
  void worker({ handler: () => new Promise<never>(() => {}) }).deliver(1);
  await clock.advance(63_000);
  const busy = worker({
    callMs: 30,
    handler: ({ id }) => sleep(clock, id === 'k-1' ? 31_000 : 90).then(() => ack()),
  });
  await clock.until(busy.deliver(1));
  void busy.sweep();
  for (let number = 2; number < 340; number += 1) {
    void busy.deliver(number);
    if (number === 320) void busy.deliver(1, { key: 'other' });
    await clock.advance(100);
  }
  assert.equal(state('other').last, 1);
});

test("P20: a hung gap repair neither shortens a handler's time nor keeps the sweep from ending", async () => {
  const { clock, worker, state } = bench({
    lease: '60s',
    gap: { repair: { republish: () => new Promise(() => {}) } },
  });
  const failing = worker({ handler: async () => FAILED });
  await clock.until(Promise.all([failing.deliver(2, { key: 'gap' }), failing.deliver(1)]));
  await clock.advance(301_000);
  const { isWhole } = await clock.until(
    worker({ handler: () => sleep(clock, 20_000).then(() => ack()) }).sweep(),
  );
  assert.deepEqual([state().last, isWhole], [1, false]);
});

test('P18: stop() records completed messages even if an earlier progress commit is still in flight', async () => {
  const { clock, worker, state } = bench({ lease: '60s' });
  for (const number of [2, 3]) await clock.until(worker().deliver(number));
  const { deliver, streams } = worker({
    faults: { 'commit 2': { kind: 'none', beforeMs: 1_000, afterMs: 0 } },
    handler: ({ id }) => sleep(clock, id === 'k-3' ? 15_000 : 600).then(() => ack()),
  });
  void deliver(1);
  await clock.advance(10);
  void deliver(9);
  await clock.advance(1_500);
  await clock.until(streams.stop());
  assert.equal(state().last, 2);
});
