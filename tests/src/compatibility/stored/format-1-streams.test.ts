/** Ordered streams, held messages and wake-ups written by release 65754f7. */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { compose } from 'pubsub-guarantees';
import { orderedDelivery, readWake, type StreamOptions } from 'pubsub-guarantees/order';
import { firestoreStreams } from 'pubsub-guarantees/order/firestore';
import { CONSUMER, HOUR, LARGE, MINUTE, numbered, SOURCE, UNSCOPED_CONSUMER } from './format-1-scenario.ts';
import { recordedTask, summarise, upgradedState } from './format-1-state.ts';

async function open(t: TestContext, options: StreamOptions = {}) {
  const state = await upgradedState(t);
  const { firestore, clock, payloads, handler, context } = state;
  const streams = orderedDelivery(firestoreStreams(firestore, { clock }), { clock, payloads, ...options });
  const stage = compose(handler, [streams.middleware]);
  return {
    ...state,
    streams,
    deliver: async (key: string, number: number, data?: string) =>
      summarise(await stage(numbered(key, number, data), context())),
    sweepAfter: (milliseconds: number) => {
      clock.set(clock.now() + milliseconds);
      return streams.sweep(handler)(context());
    },
    handledOf: (key: string) => state.handled.filter((data) => data.startsWith(key)),
    stage,
  };
}

test('an upgraded format 1 stream still detects duplicates, conflicting data and a different epoch', async (t) => {
  const { deliver, handled, stage, context } = await open(t);
  assert.equal(await deliver('idle', 1), 'stale');
  assert.equal(await deliver('idle', 2), 'stale');
  assert.equal(await deliver('idle', 2, 'other'), 'deadLetter SEQUENCE_CONFLICT');
  const third = numbered('idle', 3);
  const restarted = { ...third, attributes: { ...third.attributes, sequenceEpoch: 'second' } };
  assert.equal(summarise(await stage(restarted, context())), 'deadLetter EPOCH_MISMATCH');
  assert.equal(await deliver('idle', 3), 'handled');
  assert.deepEqual(handled, ['idle 3']);
});

test('format 1 held messages, small and large, run in order when their gap closes', async (t) => {
  const { deliver, handled } = await open(t);
  await deliver('gap', 5);
  await deliver('gap', 3);
  assert.deepEqual(handled, []);
  await deliver('gap', 2);
  assert.deepEqual(handled, ['gap 2', 'gap 3', LARGE, 'gap 5']);
});

test('the sweep skips a format 1 gap after its timeout and not before', async (t) => {
  const { sweepAfter, handledOf } = await open(t, { onGap: 'skip' });
  await sweepAfter(4 * MINUTE);
  assert.deepEqual(handledOf('gap'), []);
  await sweepAfter(2 * MINUTE);
  assert.deepEqual(handledOf('gap'), ['gap 3']);
});

test('a number that a format 1 stream skipped is dead-lettered as LATE_ARRIVAL', async (t) => {
  const { deliver, handled } = await open(t);
  assert.equal(await deliver('skipped', 2), 'deadLetter LATE_ARRIVAL');
  assert.equal(await deliver('skipped', 3), 'stale');
  await deliver('skipped', 4);
  assert.deepEqual(handled, ['skipped 4']);
});

test('a halted format 1 stream stays blocked until it is resumed', async (t) => {
  const { streams, deliver, sweepAfter, handledOf } = await open(t);
  await deliver('blocked', 4);
  await sweepAfter(HOUR);
  assert.deepEqual(handledOf('blocked'), []);
  const listed = await streams.list(CONSUMER, { state: 'blocked' });
  assert.deepEqual(
    listed.streams.map(({ key, poison }) => [key, poison?.code]),
    [['blocked', 'BAD_ADDRESS']],
  );
  assert.equal(await streams.resume({ consumer: CONSUMER, source: SOURCE, key: 'blocked' }), true);
  await sweepAfter(MINUTE);
  assert.deepEqual(handledOf('blocked'), ['blocked 2', 'blocked 3', 'blocked 4']);
});

test('a format 1 stream that awaited its first message starts at its stored number, not the current counter', async (t) => {
  const start = { read: async () => ({ next: 50, epoch: 'first' }) };
  const { deliver, sweepAfter, handledOf } = await open(t, { start });
  await deliver('opening', 7);
  await deliver('opening', 5);
  assert.deepEqual(handledOf('opening'), []);
  await sweepAfter(6 * MINUTE);
  assert.deepEqual(handledOf('opening'), ['opening 5', 'opening 6', 'opening 7']);
});

test('the sweep finishes the held messages of a crashed format 1 process', async (t) => {
  const { sweepAfter, handled } = await open(t);
  await sweepAfter(2 * MINUTE);
  // Message 2 runs again, because the crashed process had handled it but had not recorded that.
  assert.deepEqual(handled, ['crashed-drain 2', 'crashed-drain 3', 'crashed-drain 4']);
});

test('a redelivery completes a crashed format 1 run only if its data is unchanged', async (t) => {
  const { clock, deliver, sweepAfter, handledOf } = await open(t);
  clock.set(clock.now() + 2 * MINUTE);
  assert.equal(await deliver('crashed-direct', 2, 'other'), 'deadLetter SEQUENCE_CONFLICT');
  assert.equal(await deliver('crashed-batch', 3, 'other'), 'deadLetter SEQUENCE_CONFLICT');
  for (const key of ['crashed-direct', 'crashed-batch']) {
    for (const number of [4, 3, 2, 1]) await deliver(key, number);
    await sweepAfter(2 * MINUTE);
    assert.deepEqual(handledOf(key), [`${key} 2`, `${key} 3`, `${key} 4`]);
  }
});

test('a format 1 wake-up retries a failed message after its backoff', async (t) => {
  const { streams, clock, handler, handled, context } = await open(t, { streamScope: 'consumer' });
  const { body, scheduleTimeMs } = recordedTask('wake-up');
  const { consumer, ...stream } = readWake(body);
  assert.equal(consumer, UNSCOPED_CONSUMER);
  await streams.wake(handler)(stream, context(consumer));
  assert.deepEqual(handled, []);
  clock.set(scheduleTimeMs);
  await streams.wake(handler)(stream, context(consumer));
  assert.deepEqual(handled, ['retrying 1', 'retrying 2']);
});
