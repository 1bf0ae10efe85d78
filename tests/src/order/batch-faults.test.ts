/**
 * The guarantees for one message must hold for each message of a batch. Covers crashed and stalled processes, hung and
 * aborted handlers, and concurrent holds by another process.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { sleep } from '#shared/core/clock.ts';
import { compose } from '#shared/core/compose.ts';
import type { Handler } from '#shared/core/handler.ts';
import { ack, type Outcome, retry } from '#shared/core/outcome.ts';
import { orderedDelivery } from '#shared/order/in-order.ts';
import { bench, CONSUMER, kindOf, LEASE_MS, messageOf, type Worker } from './bench.ts';
import { contextFor } from './schedule.ts';

const together = async ({ deliver }: Worker, numbers: readonly number[]): Promise<readonly string[]> =>
  (await Promise.all(numbers.map((number) => deliver(number)))).map(kindOf);
const ranAs = (...numbers: readonly number[]): readonly string[] => numbers.map((number) => `${number}:a`);

test('W3: after a batch crashes, a redelivery with different content is a SEQUENCE_CONFLICT', async () => {
  const { clock, worker, runs, state } = bench();
  void together(worker({ faults: { 'commit 2': { kind: 'crash', when: 'before' } } }), [1, 2, 3]);
  await clock.advance(1_000);
  assert.deepEqual([runs, state().last], [ranAs(1, 2, 3), 0]);
  const { deliver, sweep } = worker();
  for (const next of [1, 2, 3]) {
    for (let number = next; number <= 3; number += 1)
      assert.equal(kindOf(await deliver(number, { content: 'b' })), 'deadLetter SEQUENCE_CONFLICT');
    await clock.advance(LEASE_MS);
    await sweep();
    assert.equal(kindOf(await deliver(next)), 'ack held');
    await sweep();
    assert.equal(state().last, next);
  }
  assert.deepEqual([runs, state().run], [ranAs(1, 2, 3, 1, 2, 3), null]);
});

test('W8: a batch that lost its lease is not acknowledged, and its messages run again in order', async () => {
  const { clock, worker, runs, state } = bench();
  const stalls = worker({ faults: { 'commit 2': { kind: 'none', beforeMs: LEASE_MS + 1_000 } } });
  const lost = together(stalls, [1, 2, 3]);
  await clock.advance(LEASE_MS + 500);
  const other = worker();
  await other.sweep();
  assert.deepEqual([await clock.until(lost), state().last], [Array(3).fill('retry LEASE_LOST'), 0]);
  await together(other, [3, 2, 1]);
  await other.sweep();
  assert.deepEqual([runs, state().last], [ranAs(1, 2, 3, 1, 2, 3), 3]);
});

test('W2: duplicates that another process stored as held are removed once their messages complete', async () => {
  for (const fails of [false, true]) {
    const { clock, worker, runs, state, heldNumbers } = bench();
    let failures = fails ? 1 : 0;
    const handler: Handler = async ({ attributes }) => {
      await sleep(clock, 100);
      return attributes['sequence'] === '3' && failures-- > 0 ? retry(new Error('once')) : ack();
    };
    const busy = together(worker({ handler }), [1, 2, 3, 4]);
    await clock.advance(150);
    assert.deepEqual(await together(worker(), [1, 2, 3, 4, 6]), Array(5).fill('ack held'));
    await clock.until(busy);
    assert.deepEqual(heldNumbers(), fails ? [3, 4, 6] : [6]);
    await clock.advance(1_000);
    await worker().sweep();
    assert.deepEqual(runs, fails ? ranAs(1, 2, 3, 3, 4) : ranAs(1, 2, 3, 4));
    assert.deepEqual([state().last, state().lease, state().gapAt, heldNumbers()], [4, null, 4, [6]]);
  }
});

test('if a handler hangs mid-batch, only its delivery is retried and the lease is not released', async () => {
  const { clock, worker, runs, state } = bench();
  const handler: Handler = async ({ attributes }) =>
    attributes['sequence'] === '3' ? new Promise(() => undefined) : ack();
  const kinds = await clock.until(together(worker({ handler }), [1, 2, 3, 4, 5]));
  assert.deepEqual(kinds, ['ack handled', 'ack handled', 'retry LEASE_LOST', 'ack held', 'ack held']);
  assert.notEqual(state().lease, null, 'it may still be writing');
  await clock.advance(LEASE_MS);
  const { deliver, sweep } = worker();
  assert.equal(kindOf(await deliver(3)), 'ack held');
  await sweep();
  assert.deepEqual([runs, state().last], [ranAs(1, 2, 3, 3, 4, 5), 5]);
});

test('a message whose epoch differs from an earlier message in its batch is an EPOCH_MISMATCH', async () => {
  const { clock, worker, runs, state } = bench();
  const { deliver } = worker();
  const of = (number: number, sequenceEpoch: string): Promise<Outcome> =>
    deliver(number, { attributes: { sequenceEpoch } });
  const kinds = (await clock.until(Promise.all([deliver(1), of(2, 'one'), of(3, 'two')]))).map(kindOf);
  assert.deepEqual(kinds, ['ack handled', 'ack handled', 'deadLetter EPOCH_MISMATCH']);
  assert.deepEqual([runs, state().epoch], [ranAs(1, 2), 'one']);
});

test('no held message starts after a delivery is aborted, even if its handler succeeds', async () => {
  const { clock, store, worker, state, heldNumbers } = bench();
  await together(worker(), [2, 3]);
  const client = new AbortController();
  const started: unknown[] = [];
  const handler: Handler = async ({ attributes }, { signal }) => {
    client.abort();
    started.push([attributes['sequence'], signal.aborted]);
    return ack();
  };
  const chain = compose(handler, [orderedDelivery(store, { clock }).middleware]);
  await clock.until(chain(messageOf(1), { ...contextFor(clock, 60_000, CONSUMER), signal: client.signal }));
  await clock.advance(0);
  assert.deepEqual([started, state().last, heldNumbers()], [[['1', true]], 1, [2, 3]]);
  assert.deepEqual([state().lease, state().attempts], [null, 0]);
});

test('W11: a commit that is applied late does not move the stream backwards', async () => {
  const { clock, worker, runs, state } = bench();
  const { deliver } = worker({ faults: { 'commit 2': { kind: 'delayed', byMs: 5_000 } } });
  for (const number of [1, 2]) assert.equal(kindOf(await clock.until(deliver(number))), 'ack handled');
  await clock.advance(10_000);
  assert.deepEqual([runs, state().last, state().lease], [ranAs(1, 2), 2, null]);
});
