/** Messages whose number is too old for the stream's recent hashes. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { storeUnavailable } from '#shared/core/errors.ts';
import { ack, deadLetter } from '#shared/core/outcome.ts';
import { memoryPayloads } from '#shared/payload/memory.ts';
import { MAX_SKIPPED_RANGES } from '#shared/order/stream/stream-state.ts';
import { holdBacklog, range, startForwarder, withRival } from './backlog.ts';
import { bench, kindOf, messageOf, REF, type Sent, type Worker } from './bench.ts';

const DROPPED = ['ack stale'];
const UNKNOWN = ['deadLetter SEQUENCE_STALE_UNKNOWN'];

/** Delivers the numbers one after another, and returns their distinct outcomes. */
async function send({ deliver }: Worker, numbers: readonly number[], sent?: Sent): Promise<string[]> {
  const kinds = new Set<string>();
  for (const number of numbers) kinds.add(kindOf(await deliver(number, sent)));
  return [...kinds];
}

for (const start of [0, 1, 150]) {
  test(`a stream that starts at ${start} drops a redelivery of each of its messages`, async () => {
    const { runs, worker } = bench({ start });
    const numbers = range(start, start + 250);
    await send(worker(), numbers);
    assert.deepEqual(await send(worker(), numbers), DROPPED);
    assert.equal(runs.length, numbers.length);
  });
}

test('an old message is a copy only if its number, dedupId, content and epoch match', async () => {
  const { worker } = bench();
  const attributes = { dedupId: 'id', sequenceEpoch: 'first' };
  await send(worker(), [1], { attributes });
  await send(worker(), range(2, 110));
  assert.deepEqual(await send(worker(), [1], { attributes }), DROPPED);
  assert.deepEqual(await send(worker(), [2], { attributes }), UNKNOWN);
  for (const sent of [
    {},
    { attributes, content: 'other' },
    { attributes: { ...attributes, dedupId: 'other' } },
    { attributes: { ...attributes, status: 'other' } },
  ])
    assert.deepEqual(await send(worker(), [1], sent), UNKNOWN);
  assert.deepEqual(await send(worker(), [1], { attributes: { ...attributes, sequenceEpoch: 'second' } }), [
    'deadLetter EPOCH_MISMATCH',
  ]);
});

test('a restarted publisher with an epoch is not taken for a copy, even with equal IDs and content', async () => {
  const { worker } = bench();
  const attributes = { dedupId: 'key-1' };
  await send(worker(), [1], { attributes });
  await send(worker(), range(2, 110));
  assert.deepEqual(
    await send(worker(), [1], { attributes: { ...attributes, sequenceEpoch: 'new' } }),
    UNKNOWN,
  );
});

test('a message that waited in the payload store gets a receipt', async () => {
  const { worker } = bench({ maxHeldBytes: 1, payloads: memoryPayloads() });
  const sent = { attributes: { sequenceEpoch: 'first' } };
  await send(worker(), [2, 1, ...range(3, 110)], sent);
  assert.deepEqual(await send(worker(), [2], sent), DROPPED);
});

test('an extended batch stores the receipts of all its pages', async () => {
  const { clock, store, state, worker } = bench();
  await holdBacklog(
    store,
    REF,
    range(1, 1_010).map((number) => messageOf(number)),
  );
  await startForwarder(withRival(store), { clock }, async () => undefined).deliver(1);
  assert.equal(state().extension?.to, 1_000);
  assert.deepEqual(await send(worker(), range(1, 1_000)), DROPPED);
});

test('a copy is dropped after a long skip, whether or not a later number has run', async () => {
  const { clock, state, worker } = bench({ onGap: 'skip', gap: { timeout: '1s' } });
  await send(worker(), [1, 2, 500]);
  await clock.advance(2_000);
  await worker({ handler: async () => deadLetter(new Error('blocks')) }).sweep();
  assert.equal(state().last, 499);
  assert.deepEqual(await send(worker(), [1, 2]), DROPPED);
  await worker().streams.resume(REF);
  await worker().sweep();
  assert.equal(state().last, 500);
  assert.deepEqual(await send(worker(), [1, 2]), DROPPED);
  assert.deepEqual(await send(worker(), [3]), ['deadLetter LATE_ARRIVAL']);
});

test('a copy is dropped if its number lies between two skipped ranges that have merged', async () => {
  const { state, worker } = bench();
  const consumer = worker();
  for (const index of range(1, MAX_SKIPPED_RANGES + 1)) {
    await consumer.deliver(2 * index);
    await consumer.streams.skip(REF, 2 * index - 1);
    await consumer.sweep();
  }
  assert.deepEqual(state().skipped[0], { from: 1, to: 3 });
  assert.deepEqual(await send(consumer, [2]), DROPPED);
  assert.deepEqual(await send(consumer, [2], { content: 'other' }), ['deadLetter LATE_ARRIVAL']);
});

test('an expired message gets no receipt, because it has not run', async () => {
  const { worker } = bench();
  await send(worker({ handler: async () => ack('expired') }), [1]);
  await send(worker(), range(2, 110));
  assert.deepEqual(await send(worker(), [1]), UNKNOWN);
});

test('an old message is retried if its page of receipts cannot be read', async () => {
  const { worker } = bench();
  await send(worker(), range(1, 110));
  const readReceipts = () => Promise.reject(storeUnavailable('down'));
  const consumer = worker({ wrap: (store) => ({ ...store, readReceipts }) });
  assert.deepEqual(await send(consumer, [1]), ['retry STORE_UNAVAILABLE']);
});
