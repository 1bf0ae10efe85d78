/** Tests outbox slots in transactions that retry, take another branch, catch an error from `add` or roll back. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { MemoryOutboxTransaction } from '#shared/outbox/memory/index.ts';
import { type Added, outbox, type OutboxSlot } from '#shared/outbox/outbox.ts';
import { message, world } from './world.ts';

const K = { sequenceKey: 'k' };
const { signal } = new AbortController();

for (const slot of [K, {}]) {
  const name = slot === K ? 'with a sequence key' : 'without order';

  test(`${name}: afterCommit never publishes rows from an uncommitted transaction attempt`, async () => {
    const { clock, store, relayOf, texts } = world();
    const relay = relayOf();
    const box = outbox(store, { clock, relay });
    let added: Added | undefined;
    let runs = 0;
    const work = async (transaction: MemoryOutboxTransaction): Promise<void> => {
      const before = await transaction.get('own');
      if (before === 'done') return;
      const reserved = await box.reserve(transaction, slot);
      added = reserved.add(message('a'));
      runs += 1;
      // A concurrent transaction forces a retry, which then has nothing to do.
      if (runs === 1) await store.transact(async (other) => other.set('own', 'done'));
    };
    await clock.until(store.transact(work));
    await added?.afterCommit();
    await relay.sweep({ signal });
    assert.deepEqual([runs, texts(), store.rows().length], [1, [], 0]);

    const given = store.transact(async (transaction) => {
      added = (await box.reserve(transaction, slot)).add(message('b'));
      throw new Error('rolled back');
    });
    await assert.rejects(given, /rolled back/);
    await added?.afterCommit();
    assert.deepEqual(texts(), []);
  });

  test(`${name}: a second reserve in a transaction makes the first reservation fail with SLOT_USED`, async () => {
    const { clock, store } = world();
    const box = outbox(store, { clock });
    let slots: OutboxSlot[] = [];
    const both = store.transact(async (transaction) => {
      slots = [await box.reserve(transaction, slot), await box.reserve(transaction, slot)];
      return slots.map((one, index) => one.add(message(`${index}`)));
    });
    await assert.rejects(both, { name: 'ConfigError', code: 'SLOT_USED' });
    assert.equal(store.rows().length, 0);
    const second = await store.transact(async (transaction) => {
      await box.reserve(transaction, slot);
      return (await box.reserve(transaction, slot)).add(message('a'));
    });
    assert.deepEqual([second.isRepeat, store.rows().length], [false, 1]);
  });

  test(`${name}: add writes nothing if it rejects a message, and can be called again`, async () => {
    const { clock, store, relayOf, published } = world();
    const box = outbox(store, { clock, relay: relayOf() });
    const added = await store.transact(async (transaction) => {
      const reserved = await box.reserve(transaction, slot);
      const large = { ...message('large'), data: Buffer.alloc(1_100_000) };
      assert.throws(() => reserved.add(message('a'), large), { code: 'LIMIT_EXCEEDED' });
      return reserved.add({ ...message(''), attributes: { without: 'data' } });
    });
    await added.afterCommit();
    assert.deepEqual(
      published.map(({ data }) => data.length),
      [0],
    );
    assert.deepEqual([added.numbers, store.rows().length], [slot === K ? [1] : [], 1]);
  });
}

test('a reservation that adds no message takes no sequence number and delays no other message', async () => {
  const { clock, store, add, relayOf, texts } = world();
  const box = outbox(store, { clock });
  await store.transact(async (transaction) => {
    await box.reserve(transaction, K);
    transaction.set('own', 1);
  });
  assert.deepEqual((await add('a', K)).numbers, [1]);
  await relayOf().sweep({ signal });
  assert.deepEqual(texts(), ['a']);
});

test('reserve detects a repeated ID only within the same sequenceKey, or among unordered messages', async () => {
  const { add, store } = world();
  for (const slot of [{ sequenceKey: 'a' }, { sequenceKey: 'b' }, {}]) {
    assert.equal((await add('x', { ...slot, id: 'one' })).isRepeat, false);
    assert.equal((await add('x', { ...slot, id: 'one' })).isRepeat, true);
  }
  assert.equal(store.rows().length, 3);
});
