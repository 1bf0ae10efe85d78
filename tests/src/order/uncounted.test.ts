/** Failures that a stream does not count as attempts, and a hang that it must count. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ack, compose, contextFor, type Handler, silent } from 'pubsub-guarantees';
import { inbox } from 'pubsub-guarantees/dedup';
import { orderedDelivery, type StreamOptions } from 'pubsub-guarantees/order';
import { memoryInbox, memoryStreams, virtualClock } from 'pubsub-guarantees/testing';
import { TransientError } from '#shared/core/errors.ts';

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

test("the backoff grows while the library's publish fails, and resets for the next message", async () => {
  const { clock, errors, deliver, sweep, inspect } = setUp({
    retry: { min: '1s', max: '8s', maxAttempts: 2 },
  });
  const starts: number[] = [];
  const down: Handler = async () => {
    starts.push(clock.monotonic() / 1_000);
    throw new TransientError('PUBSUB_UNAVAILABLE', 'Down.');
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

const failing: Handler = () => Promise.reject(Object.assign(new Error('Down.'), { status: 503 }));
const MINUTE_MS = 60_000;

test('onPoison: skip blocks the stream through an outage, and skips the message after 100 attempts', async () => {
  const { deliver, sweep, inspect } = setUp({ onPoison: 'skip', deadLetters });
  await deliver(failing);
  await sweep(failing, 12 * 60, MINUTE_MS);
  assert.partialDeepStrictEqual(await inspect(), { status: 'blocked', last: 0 });
  await sweep(failing, 3 * 60, MINUTE_MS);
  assert.partialDeepStrictEqual(await inspect(), { status: 'idle', last: 1 });
});

test("onPoison: skip counts every failure toward the user's own limit", async () => {
  const { deliver, sweep, inspect } = setUp({ retry: { maxAttempts: 3 }, onPoison: 'skip', deadLetters });
  await deliver(failing);
  await sweep(failing, 1, MINUTE_MS);
  assert.equal((await inspect())?.last, 0);
  await sweep(failing, 1, MINUTE_MS);
  assert.equal((await inspect())?.last, 1);
});

test('onPoison: skip ends a message after ten hangs in a row, even after many errors', async () => {
  const { deliver, sweep, inspect } = setUp({ onPoison: 'skip', deadLetters });
  await deliver(failing);
  await sweep(failing, 60, MINUTE_MS);
  let starts = 0;
  await sweep(() => new Promise(() => (starts += 1)), 40, 2 * MINUTE_MS);
  assert.deepEqual([starts, (await inspect())?.last], [10, 1]);
});
