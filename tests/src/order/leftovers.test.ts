/** Tests the messages that release 0.15.0 holds without a version check. See rules F1 to F6 in tests/RULES.md. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Handler } from '#shared/core/handler.ts';
import { ack, deadLetter, retry } from '#shared/core/outcome.ts';
import { holdUnchecked, patchOf } from '#shared/fixtures/stream-samples.ts';
import type { StreamFields } from '#shared/order/stream/stream-state.ts';
import { bench, kindOf, LEASE_MS, REF } from './bench.ts';
import type { Store } from './faulty-store.ts';

/** Returns the message as a stream stores it after a failure. */
async function storedForm(number: number, content: string) {
  const { worker, store } = bench({ start: number });
  await worker({ handler: async () => deadLetter(new Error('poison')) }).deliver(number, { content });
  return store.held(REF, number, 1);
}

/** Creates a stream that waits for message 1 and holds message 9. */
async function waitingStream() {
  const made = bench();
  await made.worker().deliver(9);
  async function change(fields: StreamFields): Promise<void> {
    const { version } = await made.store.read(REF);
    await made.store.commit(REF, { version, state: made.state() }, { patch: patchOf(fields) });
  }
  async function deliverAll(...numbers: readonly number[]): Promise<void> {
    for (const number of numbers) await made.worker().deliver(number);
  }
  const holdLate = async (number: number, content = 'a', epoch: string | null = null): Promise<void> =>
    assert.ok(await holdUnchecked(made.store, REF, await storedForm(number, content), { epoch }));
  const stored = () => [made.state().held, made.heldNumbers()];
  return { ...made, change, deliverAll, holdLate, stored };
}

test('F1: the sweep runs an unchecked message that is next in order', async () => {
  const { deliverAll, holdLate, runs, worker, stored } = await waitingStream();
  await deliverAll(1);
  await holdLate(2);
  await worker().sweep();
  assert.deepEqual(
    [runs, stored()],
    [
      ['1:a', '2:a'],
      [1, [9]],
    ],
  );
});

test('F2: the sweep removes the leftover of a drained stream', async () => {
  const { deliverAll, holdLate, runs, stored, worker, state } = await waitingStream();
  await deliverAll(1, 2, 3, 4, 5, 6, 7, 8);
  await holdLate(2);
  await worker().sweep();
  assert.deepEqual([runs.length, stored(), state().waitingSince, state().readyAt], [9, [0, []], null, null]);
});

test('F2: the sweep removes a leftover that was stored while the last held message ran', async () => {
  const { clock, worker, store, state, heldNumbers } = bench();
  await worker().deliver(1);
  await worker({ handler: async () => retry(new Error('down')) }).deliver(2);
  await clock.advance(2_000);
  const copies = await storedForm(1, 'a');
  const handler: Handler = async () => {
    assert.ok(await holdUnchecked(store, REF, copies));
    return ack();
  };
  await worker({ handler }).sweep();
  await worker().sweep();
  assert.deepEqual([state().last, state().held, heldNumbers(), state().readyAt], [2, 0, [], null]);
});

test('F2: a transaction removes a leftover if every read conflicts with another commit', async () => {
  const { worker, change, deliverAll, holdLate, runs, stored } = await waitingStream();
  await deliverAll(1);
  await holdLate(1);
  let conflicts = 0;
  const wrap = (inner: Store): Store => ({
    ...inner,
    async read(ref) {
      const document = await inner.read(ref);
      assert.ok((conflicts += 1) < 20, 'the worker keeps retrying outside a transaction');
      await change({});
      return document;
    },
  });
  assert.equal(kindOf(await worker({ wrap }).deliver(2)), 'ack handled');
  assert.deepEqual(
    [runs, stored()],
    [
      ['1:a', '2:a'],
      [1, [9]],
    ],
  );
});

test('F3: an unchecked message never runs if different content with its number has already started', async () => {
  const { worker, clock, holdLate, runs, stored } = await waitingStream();
  const owner = worker({ faults: { 'commit 2': { kind: 'crash', when: 'before' } } });
  for (const number of [1, 2]) void owner.deliver(number);
  await clock.advance(10);
  await holdLate(2, 'b');
  await clock.advance(LEASE_MS + 100);
  const next = worker();
  for (const number of [1, 2]) {
    await next.deliver(number);
    await next.sweep();
  }
  assert.deepEqual(
    [runs, stored()],
    [
      ['1:a', '2:a', '1:a', '2:a'],
      [1, [9]],
    ],
  );
});

test('F4: a skipped message is a LATE_ARRIVAL even if an unchecked copy is stored during its delivery', async () => {
  const { worker, change, holdLate } = await waitingStream();
  await holdLate(8);
  await change({ readyAt: 0, waitingSince: null, gapAt: null });
  let hasRaced = false;
  const wrap = (store: Store): Store => ({
    ...store,
    async held(...query) {
      if (!hasRaced) {
        hasRaced = true;
        await worker().streams.skip(REF, 3);
        await holdLate(2);
      }
      return store.held(...query);
    },
  });
  // A page of one message keeps the count from revealing the race.
  const outcome = await worker({ wrap, options: { pageSize: 1 } }).deliver(2);
  assert.equal(kindOf(outcome), 'deadLetter LATE_ARRIVAL');
});

test('F5: an unchecked message of another epoch is removed and does not run', async () => {
  const { worker, change, deliverAll, holdLate, runs, stored } = await waitingStream();
  await change({ epoch: 'new' });
  await deliverAll(1);
  await holdLate(2, 'a', 'old');
  await worker().sweep();
  assert.deepEqual([runs, stored()], [['1:a'], [1, [9]]]);
});

test('F6: a blocked stream that an unchecked hold made due is no longer due after one sweep', async () => {
  const { worker, holdLate, state, stored } = await waitingStream();
  await worker({ handler: async () => deadLetter(new Error('poison')) }).deliver(1);
  await holdLate(2);
  assert.equal((await worker().sweep()).due, 1);
  assert.deepEqual([state().blocked !== null, state().readyAt, stored()], [true, null, [3, [1, 2, 9]]]);
});
