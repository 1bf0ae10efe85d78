import assert from 'node:assert/strict';
import type { Firestore } from '@google-cloud/firestore';
import { PermanentError, type Publisher, silent } from 'pubsub-guarantees';
import { type Added, outbox, relay, type SlotOptions } from 'pubsub-guarantees/outbox';
import { firestoreOutbox } from 'pubsub-guarantees/outbox/firestore';
import { event, type Run, type Scenario, type TransactionalStores, textOf } from '../scenario.ts';

export function outboxScenario<Tx extends object>(): Scenario<TransactionalStores<Tx>> {
  const relayTo = (stores: TransactionalStores<Tx>, { clock }: Run, publisher: Publisher) =>
    relay(stores.outbox, publisher, { clock, log: silent });

  const add = (
    stores: TransactionalStores<Tx>,
    { clock }: Run,
    slot: SlotOptions,
    ...texts: string[]
  ): Promise<Added> =>
    stores.transact(async (transaction) => {
      const reserved = await outbox(stores.outbox, { clock }).reserve(transaction, slot);
      return reserved.add(...texts.map(event));
    });

  return {
    name: 'outbox',
    outcome: 'pending rows are published in order, and counters and blocked streams continue',

    async write(stores, run) {
      await add(stores, run, { sequenceKey: 'open', id: 'call-1' }, 'open 1');
      await relayTo(stores, run, run.publisher).sweep(run.context());

      await add(stores, run, { sequenceKey: 'blocked' }, 'blocked 1', 'blocked 2');
      await add(stores, run, {}, 'failed');
      const publish = () => Promise.reject(new PermanentError('LIMIT_EXCEEDED', 'The message is too large.'));
      await relayTo(stores, run, { publish }).sweep(run.context());

      await add(stores, run, { sequenceKey: 'leased' }, 'leased 1');
      await run.interrupt((hang) => relayTo(stores, run, { publish: hang }).sweep(run.context()));

      await add(stores, run, { sequenceKey: 'open' }, 'open 2', 'open 3');
      await add(stores, run, {}, 'unordered');
    },

    async resume(stores, run, { messages: [first] }) {
      const { published } = run.publisher;
      const current = relayTo(stores, run, run.publisher);
      assert.equal((await add(stores, run, { sequenceKey: 'open', id: 'call-1' }, 'open 1')).isRepeat, true);
      assert.deepEqual((await add(stores, run, { sequenceKey: 'open' }, 'open 4')).numbers, [4]);

      await current.sweep(run.context());
      const texts = published.map(textOf);
      assert.deepEqual(texts.toSorted(), ['leased 1', 'open 2', 'open 3', 'open 4', 'unordered']);
      const open = published.filter(({ attributes }) => attributes['sequenceKey'] === 'open');
      assert.deepEqual(
        open.map(({ topic, attributes }) => [topic, attributes['sequenceEpoch'], attributes['sequence']]),
        ['2', '3', '4'].map((number) => [first?.topic, first?.attributes['sequenceEpoch'], number]),
      );

      const { streams, rows } = await current.listFailures();
      assert.partialDeepStrictEqual(streams, [{ ref: { key: 'blocked' }, blocked: { number: 1 } }]);
      assert.equal(await current.resume('blocked'), true);
      for (const { id } of rows) assert.equal(await current.reopen(id), true);
      await current.sweep(run.context());
      const released = published.slice(texts.length).map(textOf);
      assert.deepEqual(released.toSorted(), ['blocked 1', 'blocked 2', 'failed']);
    },
  };
}

type FirestoreStores = Readonly<{ firestore: Firestore; advance(milliseconds: number): void }>;

/** Adds a row and relays it, with a number of shards that has its own bound. */
async function relayInShards({ firestore, advance }: FirestoreStores, run: Run, text: string): Promise<void> {
  const { clock } = run;
  const store = firestoreOutbox(firestore, { clock, callTimeout: '60s', shards: 4 });
  await firestore.runTransaction((transaction) => outbox(store, { clock }).send(transaction, event(text)));
  const { sweep } = relay(store, run.publisher, { clock, log: silent });
  for (let pass = 0; pass < 2; pass += 1) {
    advance(3_600_000);
    await sweep(run.context());
  }
}

export const shardedBoundScenario: Scenario<FirestoreStores> = {
  name: 'sharded-bound',
  outcome: 'a relay with four shards continues from its recorded bound',
  sinceFormat: 18,
  write: (stores, run) => relayInShards(stores, run, 'before'),

  async resume(stores, run) {
    await relayInShards(stores, run, 'after');
    assert.deepEqual(run.publisher.published.map(textOf), ['after']);
  },
};
