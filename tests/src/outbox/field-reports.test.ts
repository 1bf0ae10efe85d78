/**
 * Tests the outbox with inputs that caused bugs in other systems. Each title starts with the ID of its rule in
 * tests/RULES.md. Other such rules, including B10 and B37, are tested with the code that they concern.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { codeOf } from '#shared/core/errors.ts';
import type { OutgoingMessage } from '#shared/core/message.ts';
import { outbox } from '#shared/outbox/outbox.ts';
import { message, world } from './world.ts';

const { signal } = new AbortController();
const K = { sequenceKey: 'k' };

const refusal = (add: () => unknown): string => {
  try {
    add();
  } catch (error) {
    return `${codeOf(error)} ${String(error)}`;
  }
  return 'not refused';
};

test('B01, B50: add rejects a message that Pub/Sub would reject, before it writes a row or number', async () => {
  const { store } = world();
  const box = outbox(store);
  const attributes = (values: object): OutgoingMessage => ({
    ...message('x'),
    attributes: { ...values } as never,
  });
  const cases: readonly (readonly [OutgoingMessage, RegExp])[] = [
    [attributes({ n: 1 }), /"?n"?.*number/s],
    [attributes({ n: undefined }), /"?n"?.*undefined/s],
    [attributes({ n: null }), /"?n"?.*null/s],
    [attributes({ n: {} }), /"?n"?.*object/s],
    [attributes({ '': 'x' }), /key|empty/],
    [attributes({ GoogFoo: 'x' }), /GoogFoo/],
    [attributes({ googclient_deliveryattempt: '3' }), /googclient_deliveryattempt/],
    [attributes({ n: '\ud800' }), /n/],
    [{ ...message('x'), data: 'text' as never }, /string/],
    [{ ...message('x'), data: Buffer.alloc(0) }, /empty/i],
    [{ ...message('x'), data: Buffer.alloc(0), orderingKey: 'k' }, /empty/i],
  ];
  for (const [bad, says] of cases) {
    await store.transact(async (transaction) => {
      const slot = await box.reserve(transaction, K);
      const text = refusal(() => slot.add(message('good'), bad));
      assert.match(text, says);
      assert.match(text, /^[A-Z_]+ /, text);
    });
  }
  assert.deepEqual(store.rows(), []);
  const taken = await store.transact(async (transaction) => {
    const near = attributes({ xgoog: 'a', 'go-og': 'b' });
    return (await box.reserve(transaction, K)).add(near, {
      ...attributes({ only: 'x' }),
      data: Buffer.alloc(0),
    });
  });
  assert.deepEqual(taken.numbers, [1, 2]);
});

test('B12: adding a message again with the same ID returns its original sequence number and adds no row', async () => {
  const { store, add, texts, relayOf } = world();
  const first = await add('a', { ...K, id: 'order 1' });
  const again = await add('a', { ...K, id: 'order 1' });
  assert.deepEqual([first.numbers, again.numbers, again.isRepeat], [[1], [1], true]);
  assert.equal(store.rows().length, 1);
  await relayOf().sweep({ signal });
  assert.deepEqual(texts(), ['a']);
});

async function afterContention() {
  const { add, clock, store } = world({ maxAttempts: 1 });
  const count = 50;
  const all = Array.from({ length: count }, (_, index) => index);
  const settled = await clock.until(Promise.allSettled(all.map((index) => add(`one ${index}`, K))));
  return { add, clock, store, all, settled };
}

test('B14: a caller that loses to contention on one key gets an error and uses no sequence number', async () => {
  const { add, store, settled } = await afterContention();
  const lost = settled.flatMap((one) => (one.status === 'rejected' ? [codeOf(one.reason)] : []));
  const numbers = settled.flatMap((one) => (one.status === 'fulfilled' ? one.value.numbers : []));
  assert.deepEqual([...new Set(lost)], ['TRANSACTION_CONTENTION']);
  assert.deepEqual(
    numbers.toSorted((left, right) => left - right),
    numbers.map((_, index) => index + 1),
  );
  assert.deepEqual((await add('next', K)).numbers, [numbers.length + 1]);
  assert.equal(store.rows().length, numbers.length + 1);
});

test('B14: contention on one key does not affect other keys', async () => {
  const { add, clock, store, all } = await afterContention();
  const before = store.rows().length;
  const own = all.map((index) => add(`own ${index}`, { sequenceKey: `own ${index}` }));
  assert.ok((await clock.until(Promise.all(own))).every((added) => added.numbers[0] === 1));
  assert.equal(store.rows().length, before + all.length);
});

test('B16: a slow transaction that commits last gets the higher number and is still published', async () => {
  for (const slot of [K, {}]) {
    const { store, clock, add, texts, relayOf } = world();
    const box = outbox(store, { clock });
    const committed = Promise.withResolvers<void>();
    let runs = 0;
    const slow = store.transact(async (transaction) => {
      const reserved = await box.reserve(transaction, slot);
      if ((runs += 1) === 1) await committed.promise;
      return reserved.add(message('a'));
    });
    await clock.advance(2_000);
    const { numbers } = await add('b', slot);
    const relay = relayOf();
    await relay.sweep({ signal });
    assert.deepEqual(texts(), ['b']);
    await clock.advance(240_000);
    committed.resolve();
    const late = await clock.until(slow);
    if (slot === K) assert.deepEqual([numbers, late.numbers, runs], [[1], [2], 2]);
    await relay.sweep({ signal });
    assert.deepEqual(texts(), ['b', 'a']);
    assert.ok(store.rows().every(({ state }) => state === 'sent'));
  }
});

test('B20: identical messages get different dedupIds, and a call ID may contain special characters', async () => {
  const { add, published, relayOf } = world();
  await add('same');
  await add('same');
  for (const id of ['orders/42 ü', '.', '__x__', '/']) await add('named', { id });
  await relayOf().sweep({ signal });
  assert.equal(new Set(published.map(({ attributes }) => attributes['dedupId'])).size, 6);
});

test('B31: a message is published only after its transaction commits, even if the writer then crashes', async () => {
  const { store, clock, texts, relayOf } = world();
  const relay = relayOf();
  const box = outbox(store, { relay, clock });
  const undo = async (fails: boolean) =>
    store.transact(async (transaction) => {
      const added = (await box.reserve(transaction, K)).add(message('undo'));
      await relay.sweep({ signal });
      assert.deepEqual(texts(), [], 'nothing leaves before the state is committed');
      if (fails) throw new Error('the state was refused');
      return added;
    });
  await assert.rejects(undo(true), /refused/);
  await relay.sweep({ signal });
  assert.deepEqual([texts(), store.rows()], [[], []]);
  // The writer crashes before `afterCommit`, so another process's relay publishes the message.
  assert.deepEqual((await undo(false)).numbers, [1]);
  await relayOf().sweep({ signal });
  await relayOf().sweep({ signal });
  assert.deepEqual(texts(), ['undo']);
});

function withFastPath(slot: Partial<typeof K>) {
  const { store, clock, texts, relayOf, failing } = world();
  const relay = relayOf();
  const box = outbox(store, { relay, clock });
  const add = (text: string) =>
    store.transact(async (transaction) => (await box.reserve(transaction, slot)).add(message(text)));
  return { clock, texts, failing, relay, add };
}

test('B52: afterCommit resolves only after the publish', async () => {
  for (const slot of [K, {}]) {
    const { clock, texts, failing, add } = withFastPath(slot);
    const { afterCommit } = await add('awaited');
    failing.set('awaited', [{ milliseconds: 500 }]);
    const waited = afterCommit();
    await clock.advance(400);
    assert.deepEqual(texts(), []);
    await clock.until(waited);
    assert.deepEqual(texts(), ['awaited']);
  }
});

test('B52: the relay publishes a row if afterCommit is not called', async () => {
  for (const slot of [K, {}]) {
    const { clock, texts, relay, add } = withFastPath(slot);
    await add('dropped');
    // An unordered row is leased to its writer for 30 s, so the relay can publish it only after that time.
    await clock.advance(31_000);
    await relay.sweep({ signal });
    assert.deepEqual(texts(), ['dropped']);
  }
});
