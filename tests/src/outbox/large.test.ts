/**
 * Tests messages that are too large for an outbox row and use the payload store, in memory and on the local Firestore.
 */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { after, before, suite, test } from 'node:test';
import { silent } from '#shared/core/log.ts';
import { firestorePayloads } from '#shared/payload/firestore/index.ts';
import { memoryPayloads } from '#shared/payload/memory.ts';
import { firestoreServers, type OpenedFirestore } from '../support/firestore-servers.ts';
import { memoryPublisher } from '#shared/testing/memory-publisher.ts';
import { firestoreOutbox } from '#shared/outbox/firestore/index.ts';
import { outbox } from '#shared/outbox/outbox.ts';
import { relay } from '#shared/outbox/relay.ts';
import { outboxSender } from '#shared/outbox/sender.ts';
import { message, world } from './world.ts';

const { signal } = new AbortController();
const K = { sequenceKey: 'k' };
const large = (letter: string, bytes = 3_000_000) => ({ ...message(''), data: Buffer.alloc(bytes, letter) });

test('add rejects a large message that was not prepared in a payload store', async () => {
  const { clock, store } = world();
  for (const options of [{}, { payloads: memoryPayloads({ clock }) }]) {
    const box = outbox(store, { clock, ...options });
    const work = store.transact(async (transaction) => (await box.reserve(transaction, K)).add(large('a')));
    await assert.rejects(work, { code: 'LIMIT_EXCEEDED' });
  }
  const box = outbox(store, { clock, payloads: memoryPayloads({ clock }) });
  await assert.rejects(box.prepare(large('a', 10_000_001)), { code: 'LIMIT_EXCEEDED' });
  assert.equal(store.rows().length, 0);
});

function withPayloads() {
  const { clock, store, relayOf, published } = world();
  const payloads = memoryPayloads({ clock });
  const box = outbox(store, { clock, payloads });
  const add = async (one: ReturnType<typeof large>) => {
    await box.prepare(one);
    return store.transact(async (transaction) => (await box.reserve(transaction, K)).add(one));
  };
  return { clock, store, relayOf, published, payloads, add };
}

test('a large row and later rows of its stream stay pending until a relay has the payload store', async () => {
  const { clock, relayOf, published, payloads, add } = withPayloads();
  await add(large('a', 10));
  await add(large('b'));
  await add(large('c', 10));
  const { failed } = await relayOf().sweep({ signal });
  const sizes = (): number[] => published.map(({ data }) => data.length);
  assert.deepEqual([sizes(), failed], [[10], 1]);
  await clock.advance(60_000);
  await relayOf({ payloads }).sweep({ signal });
  assert.deepEqual(sizes(), [10, 3_000_000, 10]);
});

test('a row whose payload is gone blocks its stream', async () => {
  const { store, relayOf, payloads, add } = withPayloads();
  await add(large('a', 10));
  await add(large('d'));
  const ref = store.rows().at(-1)?.row.payload;
  assert.ok(ref !== undefined);
  await payloads.done(ref);
  await relayOf({ payloads }).sweep({ signal });
  const [stuck] = (await relayOf().listFailures()).streams;
  assert.deepEqual([stuck?.blocked.number, stuck?.blocked.code], [2, 'PAYLOAD_DONE']);
});

test('a send that fails in the payload store writes no row and does not affect other sends', async () => {
  const { clock, store } = world();
  const payloads = memoryPayloads({ clock });
  const down = { ...payloads, put: () => Promise.reject(new Error('down')) };
  const sender = outboxSender(store, store.transact, { clock, payloads: down });
  const [one, two] = await Promise.allSettled([
    sender.send('k', large('a')),
    sender.send('j', large('b', 10)),
  ]);
  assert.deepEqual([one?.status, two?.status, store.rows().length], ['rejected', 'fulfilled', 1]);
});

for (const [name, open] of firestoreServers('enforce')) {
  suite(`the outbox on ${name} publishes large messages in full`, () => {
    let opened: OpenedFirestore;
    before(async () => {
      opened = await open();
    });
    after(() => opened.close());

    test('afterCommit, relay passes, outboxSender and gap repair publish large messages in full', async () => {
      const { firestore } = opened;
      const suffix = randomUUID();
      const places = { rows: `rows-${suffix}`, streams: `streams-${suffix}`, counters: `counters-${suffix}` };
      const store = firestoreOutbox(firestore, places);
      const payloads = firestorePayloads(firestore, { collection: `payload-${suffix}` });
      const publisher = memoryPublisher();
      const relayed = relay(store, publisher, { log: silent, payloads });
      const box = outbox(store, { relay: relayed, payloads });
      for (const slot of [K, {}]) {
        const one = large(slot === K ? 'a' : 'b', 9_000_000);
        await box.prepare(one);
        const added = await firestore.runTransaction(async (transaction) =>
          (await box.reserve(transaction, slot)).add(one),
        );
        await added.afterCommit();
      }
      const seen = (): string[] =>
        publisher.published.map(({ data }) => `${Buffer.from(data).toString('latin1', 0, 1)} ${data.length}`);
      assert.deepEqual(seen(), ['a 9000000', 'b 9000000']);
      const sender = outboxSender(store, (work) => firestore.runTransaction(work), { payloads });
      const sent = [large('c', 2_000_000), large('d', 10), large('e', 2_000_000)].map((one) =>
        sender.send('k', one),
      );
      assert.deepEqual(await Promise.all(sent), [[2], [3], [4]]);
      await relayed.sweep({ signal });
      assert.deepEqual(seen().slice(2), ['c 2000000', 'd 10', 'e 2000000']);
      const { repair } = relay(store, publisher, { log: silent, payloads });
      assert.deepEqual(await repair.republish('k', { from: 1, to: 2 }), [1, 2]);
      assert.deepEqual(seen().slice(5), ['a 9000000', 'c 2000000']);
      assert.deepEqual(publisher.published[0], publisher.published[5]);
      const rows = await firestore.collection(places.rows).get();
      const versions = rows.docs.map((row) => `${row.get('v')} ${row.get('payload') !== undefined}`);
      assert.deepEqual(versions.toSorted(), ['3 false', '3 true', '3 true', '3 true', '3 true']);
    });
  });
}
