/** A stream that errors have blocked keeps retrying its message, and continues when a retry succeeds. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { stateOf } from '#shared/core/delivery-state.ts';
import { PermanentError } from '#shared/core/errors.ts';
import type { Handler } from '#shared/core/handler.ts';
import { ack } from '#shared/core/outcome.ts';
import type { StreamFields } from '#shared/order/stream/stream-state.ts';
import { describeStream } from '#shared/desk/diagnosis/stream-text.ts';
import { bench, type Bench, CONSUMER, kindOf, LEASE_MS, REF, type Worker } from './bench.ts';
import { contextFor } from './schedule.ts';

const MINUTE = 60_000;
const HOUR = 60 * MINUTE;
const TWO_ATTEMPTS = { retry: { maxAttempts: 2 } };

const throwing =
  (error: unknown = new Error('down')): Handler =>
  () =>
    Promise.reject(error);

/** Moves the clock to the stream's next try, and sweeps. */
async function retryIn({ clock, state }: Bench, worker: Worker): Promise<void> {
  await clock.advance(state().nextTryAt - clock.now());
  await worker.sweep();
}

/** Blocks the stream at number 1, with number 2 held. */
async function block(made: Bench, error?: unknown): Promise<Worker> {
  const worker = made.worker({ handler: throwing(error) });
  for (const number of [1, 2]) await worker.deliver(number);
  await retryIn(made, worker);
  assert.notEqual(made.state().blocked, null);
  return worker;
}

async function rewrite({ store }: Bench, fields: StreamFields): Promise<void> {
  const { version, state } = await store.read(REF);
  assert.ok(state && (await store.commit(REF, { version, state }, { patch: { ...fields, commit: 'old' } })));
}

/** Starts the next try in a process that then crashes. */
async function crashInRetry({ clock, state, worker }: Bench): Promise<void> {
  await clock.advance(Math.max(0, state().nextTryAt - clock.now()));
  const faults = { 'commit 2': { kind: 'crash', when: 'before' } } as const;
  void worker({ handler: throwing(), faults }).sweep();
  await clock.advance(2 * LEASE_MS);
}

test('the pause of a blocked stream grows from one to ten minutes, and a success continues the stream', async () => {
  const made = bench(TWO_ATTEMPTS);
  const { clock, state, runs, wakes } = made;
  const failing = await block(made);
  const blockedAt = clock.now();
  const pauses: number[] = [];
  while (clock.now() - blockedAt < 24 * HOUR) {
    pauses.push(state().nextTryAt - clock.now());
    assert.equal(wakes.at(-1)?.atMs, state().nextTryAt);
    await retryIn(made, failing);
  }
  assert.deepEqual([pauses[0], pauses.at(-1), state().blocked?.atMs], [MINUTE, 10 * MINUTE, blockedAt]);
  assert.deepEqual(
    pauses,
    pauses.toSorted((left, right) => left - right),
  );
  runs.length = 0;
  await retryIn(made, made.worker());
  assert.deepEqual([runs, state().blocked, state().readyAt], [['1:a', '2:a'], null, null]);
});

test('neither a sweep nor a delivery shortens the pause of a blocked stream, or cancels its retry', async () => {
  const made = bench(TWO_ATTEMPTS);
  await block(made);
  const healthy = made.worker();
  await made.clock.advance(MINUTE - 1);
  assert.equal(kindOf(await healthy.deliver(3)), 'ack held');
  await healthy.sweep();
  assert.equal(made.state().last, 0);
  await retryIn(made, healthy);
  assert.equal(made.state().last, 3);
});

test('a wake-up retries a blocked stream without a sweep', async () => {
  const made = bench(TWO_ATTEMPTS);
  const { streams } = await block(made);
  await made.clock.advance(MINUTE);
  const woken = await streams.wake(async () => ack())(REF, contextFor(made.clock, MINUTE, CONSUMER));
  assert.deepEqual([woken.kind, woken.drained], ['taken', 2]);
});

test("the log and Desk give a blocked stream's next try", async () => {
  const made = bench(TWO_ATTEMPTS);
  const { streams } = await block(made);
  await made.clock.advance(MINUTE);
  const lines: unknown[] = [];
  const context = contextFor(made.clock, MINUTE, CONSUMER);
  await streams.sweep(throwing())({
    ...context,
    log: {
      ...context.log,
      error: (_text, fields) => void lines.push([fields?.['event'], fields?.['nextTryAt']]),
    },
  });
  const nextTry = new Date(made.clock.now() + MINUTE).toISOString();
  assert.deepEqual(lines, [[undefined, nextTry]]);
  const stream = await streams.inspect(REF);
  assert.equal(
    stream && describeStream(stream),
    `Blocked (next try at ${nextTry.slice(0, 19)}Z): message 1 failed with Error: down`,
  );
});

test('the first retries of a blocked stream alert only if they are the last', async () => {
  const { clock, state, worker } = bench(TWO_ATTEMPTS);
  const { streams, deliver } = worker({ handler: throwing() });
  await deliver(1);
  const events: unknown[] = [];
  for (const error of [
    new Error('down'),
    new Error('down'),
    new Error('down'),
    new PermanentError('BAD', 'bad'),
  ]) {
    await clock.advance(state().nextTryAt - clock.now());
    const context = contextFor(clock, MINUTE, CONSUMER);
    const log = { ...context.log, error: (_text, fields) => void events.push(fields?.['event']) };
    await streams.sweep(throwing(error))({ ...context, log });
  }
  assert.deepEqual(events, ['order_blocked', undefined, undefined, 'order_blocked']);
});

test("a stream that stays blocked alerts again after the alert's hour, and at the end of each day", async () => {
  const made = bench(TWO_ATTEMPTS);
  const { clock, state } = made;
  await clock.advance(34 * HOUR - (clock.now() % (24 * HOUR)));
  const { streams } = await block(made);
  const blockedAt = clock.now();
  const alertHours: number[] = [];
  while (clock.now() - blockedAt < 48 * HOUR) {
    await clock.advance(state().nextTryAt - clock.now());
    const context = contextFor(clock, MINUTE, CONSUMER);
    const log = {
      ...context.log,
      error(_text, fields) {
        if (fields?.['event'] === 'order_blocked') alertHours.push(new Date(clock.now()).getUTCHours());
      },
    };
    await streams.sweep(throwing())({ ...context, log });
  }
  assert.deepEqual([new Date(blockedAt).getUTCHours(), alertHours], [10, [11, 23, 23]]);
});

test('only the attempt that reaches an explicit limit is the last try', async () => {
  const made = bench(TWO_ATTEMPTS);
  await retryIn(made, await block(made));
  assert.deepEqual(
    made.contexts.map((context) => stateOf(context).attempt?.isLast),
    [false, true, false],
  );
});

test('a PermanentError in a retry blocks the stream for good', async () => {
  const made = bench(TWO_ATTEMPTS);
  await block(made);
  await retryIn(made, made.worker({ handler: throwing(new PermanentError('BAD', 'never')) }));
  await made.clock.advance(2 * HOUR);
  await made.worker().sweep();
  assert.deepEqual([made.runs.length, made.state().blocked?.code, made.state().readyAt], [3, 'BAD', null]);
});

test('one crash during a retry does not end the retries', async () => {
  const made = bench(TWO_ATTEMPTS);
  await block(made);
  await crashInRetry(made);
  assert.notEqual(made.state().lease, null);
  await made.worker().sweep();
  assert.equal(made.state().last, 2);
});

test('a message that crashes its process in every retry blocks the stream for good', async () => {
  const made = bench(TWO_ATTEMPTS);
  await block(made);
  for (let crash = 0; crash < 2; crash += 1) await crashInRetry(made);
  await made.worker().sweep();
  const { blocked, nextTryAt } = made.state();
  assert.deepEqual([made.runs.length, blocked?.code, nextTryAt], [4, 'ATTEMPTS_EXHAUSTED', 0]);
});

test('a redelivery retries a blocked message that is too large to hold', async () => {
  const { clock, worker, state } = bench({ retry: { maxAttempts: 1 }, maxHeldBytes: 1 });
  assert.equal(kindOf(await worker({ handler: throwing() }).deliver(1)), 'retry Error');
  assert.equal(kindOf(await worker().deliver(1)), 'retry TOO_LARGE_TO_HOLD');
  await clock.advance(MINUTE);
  assert.deepEqual([kindOf(await worker().deliver(1)), state().blocked], ['ack handled', null]);
});

test('a new process restores a due time that an older release has cleared', async () => {
  const made = bench(TWO_ATTEMPTS);
  await block(made);
  await rewrite(made, { readyAt: null });
  await made.clock.advance(HOUR);
  await made.worker().sweep();
  assert.equal(made.state().last, 2);
});

for (const [code, attempts, last] of [
  ['Error', 2, 2],
  ['BAD', 1, 0],
  ['ATTEMPTS_EXHAUSTED', 2, 0],
] as const) {
  const result = last > 0 ? 'is retried' : 'stays blocked';
  test(`a stream that an older release blocked with ${code} after ${attempts} of 2 attempts ${result}`, async () => {
    const made = bench(TWO_ATTEMPTS);
    await block(made);
    await rewrite(made, {
      blocked: { code, text: '', atMs: made.clock.now() },
      attempts,
      nextTryAt: 0,
      readyAt: null,
    });
    await made.worker().sweep();
    assert.equal(made.state().last, last);
  });
}
