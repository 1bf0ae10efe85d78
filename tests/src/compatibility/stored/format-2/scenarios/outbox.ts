import assert from 'node:assert/strict';
import { PermanentError, type Publisher, silent } from 'pubsub-guarantees';
import { type Added, outbox, relay, type SlotOptions } from 'pubsub-guarantees/outbox';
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
