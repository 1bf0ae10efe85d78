/** Failures that a stream does not count as attempts, and a hang that it must count. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ack, compose, contextFor, type Handler, silent } from 'pubsub-guarantees';
import { inbox } from 'pubsub-guarantees/dedup';
import { orderedDelivery, type StreamOptions } from 'pubsub-guarantees/order';
import { memoryInbox, memoryStreams, virtualClock } from 'pubsub-guarantees/testing';

const deadLetters =
  (next: Handler): Handler =>
  async (message, context) => {
    const outcome = await next(message, context);
    return outcome.kind === 'deadLetter' ? { ...outcome, published: true } : outcome;
  };

function setUp(options: StreamOptions) {
  const clock = virtualClock();
  const streams = orderedDelivery(memoryStreams({ clock }), { clock, ...options });
  const errors: unknown[] = [];
  const log = { ...silent, error: (_text: string, fields: unknown) => void errors.push(fields) };
  const context = () => contextFor(clock, { consumer: 'c', log, deadline: clock.monotonic() + 120_000 });
  return {
    clock,
    errors,
    deliver: (handler: Handler, sequence = '1') => {
      const attributes = { sequenceKey: 'k', sequence };
      const message = { id: sequence, data: Buffer.from('x'), attributes, publishTime: new Date(0) };
      return clock.until(compose(handler, [streams.middleware])(message, context()));
    },
    sweep: async (handler: Handler, times: number, everyMs: number) => {
      for (let round = 0; round < times; round += 1) {
        await clock.advance(everyMs);
        await clock.until(streams.sweep(handler)(context()));
      }
    },
    inspect: () => clock.until(streams.inspect({ consumer: 'c', source: 'c', key: 'k' })),
  };
}

test("the backoff grows while a handler's downstream service returns 503, and resets for the next message", async () => {
  const { clock, errors, deliver, sweep, inspect } = setUp({
    retry: { min: '1s', max: '8s', maxAttempts: 2 },
  });
  const starts: number[] = [];
  const down: Handler = async () => {
    starts.push(clock.monotonic() / 1_000);
    throw Object.assign(new Error('Service Unavailable'), { status: 503 });
  };
  await deliver(down);
  await sweep(down, 24, 1_000);
  assert.deepEqual(starts, [0, 1, 3, 7, 15, 23]);
  assert.partialDeepStrictEqual(await inspect(), { status: 'retrying', attempts: 0, uncountedFailures: 6 });
  assert.partialDeepStrictEqual(errors.at(-1), { uncountedFailures: 6, pauseMs: 8_000 });

  await sweep(async () => ack(), 1, 8_000);
  assert.equal((await inspect())?.uncountedFailures, undefined);
  await deliver(down, '2');
  assert.equal((await inspect())?.nextTryAt?.getTime(), clock.now() + 1_000);
});

for (const [onPoison, status, last] of [
  ['block', 'blocked', 0],
  ['skip', 'idle', 1],
] as const) {
  test(`a handler that hangs inside the inbox uses up its attempts (onPoison: ${onPoison})`, async () => {
    const { clock, deliver, sweep, inspect } = setUp({ retry: { maxAttempts: 3 }, onPoison, deadLetters });
    let starts = 0;
    const hangs = inbox(memoryInbox({ clock }), { clock })(() => new Promise(() => (starts += 1)));
    assert.equal((await deliver(hangs)).kind, 'retry');
    assert.equal((await deliver(hangs)).kind, 'ack');
    await sweep(hangs, 6, 60_000);
    assert.equal(starts, 3);
    assert.partialDeepStrictEqual(await inspect(), { status, last });
  });
}

const refused = Object.assign(new Error('connect'), { code: 'ECONNREFUSED' });
const failedFetch = new TypeError('fetch failed', { cause: refused });
const failedQuery = new Error('Failed query', { cause: refused });
const failWith =
  (error: Error): Handler =>
  () =>
    Promise.reject(error);
const TEN_MINUTES_MS = 600_000;

for (const [condition, error, maxAttempts, retries] of [
  ['a fetch has failed for an hour', failedFetch, 3, 6],
  ['a wrapped fetch has failed for an hour', new Error('No callback.', { cause: failedFetch }), 3, 6],
  ['a fetch has failed as often as allowed', failedFetch, 10, 9],
] as const) {
  test(`onPoison: skip passes each message only when ${condition}`, async () => {
    const { deliver, sweep, inspect } = setUp({ retry: { maxAttempts }, onPoison: 'skip', deadLetters });
    for (const sequence of [1, 2]) {
      await deliver(failWith(error), String(sequence));
      await sweep(failWith(error), retries - 1, TEN_MINUTES_MS);
      assert.equal((await inspect())?.last, sequence - 1);
      await sweep(failWith(error), 1, TEN_MINUTES_MS);
      assert.equal((await inspect())?.last, sequence);
    }
  });
}

for (const [onPoison, outage, error] of [
  ['block', 'failed fetches', failedFetch],
  ['skip', 'a database outage', failedQuery],
] as const) {
  test(`onPoison: ${onPoison} retries a failed fetch after hours of ${outage}`, async () => {
    const { deliver, sweep, inspect } = setUp({ retry: { maxAttempts: 3 }, onPoison, deadLetters });
    await deliver(failWith(error));
    await sweep(failWith(error), 12, TEN_MINUTES_MS);
    await sweep(failWith(failedFetch), 4, TEN_MINUTES_MS);
    assert.partialDeepStrictEqual(await inspect(), { status: 'retrying', last: 0 });
  });
}
