import assert from 'node:assert/strict';
import { test } from 'node:test';
import { silent } from '../core/log.ts';
import { memoryPublisher } from '../testing/memory-publisher.ts';
import { virtualClock } from '../testing/virtual-clock.ts';
import { memoryOutbox } from './memory/index.ts';
import { outbox } from './outbox.ts';
import { relay } from './relay.ts';

const keyed = (text, attributes = {}) => ({
  topic: 'accounts',
  data: Buffer.from(text),
  attributes,
  orderingKey: 'a',
});

test("a commit's publish does not overtake an earlier row with its ordering key", async () => {
  const clock = virtualClock();
  const [store, publisher] = [memoryOutbox({ clock }), memoryPublisher()];
  const box = outbox(store, { clock, relay: relay(store, publisher, { clock, log: silent }) });
  // The first writer crashes before its publish.
  await store.transact((tx) => box.send(tx, keyed('opened')));
  const added = await store.transact((tx) => box.send(tx, keyed('closed', { delay: '5' })));
  await clock.until(added.afterCommit());
  assert.deepEqual(
    publisher.published.map(({ data }) => String(data)),
    ['opened', 'closed'],
  );
});

test('add rejects an ordering key whose order nothing would keep', async () => {
  const store = memoryOutbox();
  const add = (message, slot) =>
    store.transact(async (tx) => (await outbox(store).reserve(tx, slot)).add(message));
  await assert.rejects(add(keyed('x')), { code: 'INVALID_MESSAGE', message: /Use send/ });
  assert.deepEqual(store.rows(), []);
  await add(keyed('x'), { sequenceKey: 'a' });
  await add(keyed('x', { sequence: '1' }));
  assert.equal(store.rows().length, 2);
});

test('two slots of one transaction cannot take the same place in the stream of an ordering key', async () => {
  const store = memoryOutbox();
  const box = outbox(store);
  const sendBoth = (tx) => Promise.all(['a', 'b'].map((id) => box.send(tx, keyed(id), { id })));
  await assert.rejects(store.transact(sendBoth), { code: 'SLOT_USED' });
});
