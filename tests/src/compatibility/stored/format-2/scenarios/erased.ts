/** The marks that `desk erase` leaves in place of a message. They must keep every later copy from running. */
import assert from 'node:assert/strict';
import { type Message, silent } from 'pubsub-guarantees';
import { firestoreStreams } from 'pubsub-guarantees/order/firestore';
import { outbox, relay } from 'pubsub-guarantees/outbox';
import { firestorePayloads } from 'pubsub-guarantees/payload/firestore';
import type * as EraseNumber from '#shared/order/erase.ts';
import type * as StoredForm from '#shared/order/stream/stored-form.ts';
import type * as EraseRow from '#shared/outbox/erase.ts';
import {
  collectInto,
  CONSUMER,
  event,
  importSource,
  message,
  type Run,
  type Scenario,
  SOURCE,
  textOf,
  type TransactionalStores,
} from '../scenario.ts';
import { type Stores, withStreams } from './streams.ts';

const numbered = (run: Run, number: number): Message =>
  message(run, String(number), { sequenceKey: 'key', sequence: String(number), dedupId: `id-${number}` });

/** Returns the data of the messages that ran. */
async function deliverAll(stores: Stores, run: Run, numbers: readonly number[]): Promise<string[]> {
  const handled: string[] = [];
  await withStreams(stores, run, {}, async (streams) => {
    const handle = streams.middleware(collectInto(handled));
    for (const number of numbers)
      assert.equal((await handle(numbered(run, number), run.context())).kind, 'ack');
    await streams.sweep(collectInto(handled))(run.context());
  });
  return handled;
}

export const erasedNumbersScenario: Scenario<Stores> = {
  name: 'erased-numbers',
  outcome: 'a stream passes its erased numbers, and acknowledges their copies without running them',
  sinceFormat: 19,

  // The stream has passed number 2. It held number 4, and never received number 5.
  async write(stores, run) {
    const { eraseNumber } = await importSource<typeof EraseNumber>('order/erase.ts');
    const { contentHash } = await importSource<typeof StoredForm>('order/stream/stored-form.ts');
    assert.deepEqual(await deliverAll(stores, run, [1, 4, 6]), ['1']);
    const store = firestoreStreams(stores.firestore, { clock: run.clock });
    const ref = { consumer: CONSUMER, source: SOURCE, key: 'key' };
    for (const number of [2, 4, 5]) {
      const erased = { number, hash: contentHash(numbered(run, number)) };
      assert.equal(await eraseNumber(store, ref, erased, { mayStart: false }), 'erased');
    }
  },

  resume: async (stores, run) =>
    assert.deepEqual(await deliverAll(stores, run, [2, 5, 3, 4, 5, 7]), ['3', '6', '7']),
};

const CONTENT = Buffer.from('a large message');

export const erasedPayloadsScenario: Scenario<Stores> = {
  name: 'erased-payloads',
  outcome: 'a redelivered message does not store its erased payload again',
  sinceFormat: 19,

  async write({ firestore }, { clock }) {
    const payloads = firestorePayloads(firestore, { clock });
    await payloads.erase?.(await payloads.put('owner', CONTENT, clock.now()));
  },

  async resume({ firestore }, { clock }) {
    const payloads = firestorePayloads(firestore, { clock });
    const ref = await payloads.put('owner', CONTENT, clock.now());
    assert.equal(await payloads.peek?.(ref), 'erased');
    await assert.rejects(payloads.get(ref), { code: 'PAYLOAD_DONE' });
  },
};

export function erasedRowsScenario<Tx extends object>(): Scenario<TransactionalStores<Tx>> {
  const send = (stores: TransactionalStores<Tx>, { clock }: Run, text: string, sequenceKey?: string) =>
    stores.transact((transaction) =>
      outbox(stores.outbox, { clock }).send(transaction, event(text), {
        id: text,
        ...(sequenceKey !== undefined && { sequenceKey }),
      }),
    );

  return {
    name: 'erased-rows',
    outcome: 'a relay passes erased outbox rows, and a repeated call does not write them again',
    sinceFormat: 19,

    async write(stores, run) {
      const { eraseRow, readRows } = await importSource<typeof EraseRow>('outbox/erase.ts');
      for (const text of ['first', 'secret', 'third']) await send(stores, run, text, 'key');
      await send(stores, run, 'secret without a stream');
      for await (const rows of readRows(stores.outbox)) {
        for (const row of rows)
          if (row.message && textOf(row.message).startsWith('secret')) await eraseRow(stores.outbox, row.id);
      }
    },

    async resume(stores, run) {
      assert.equal((await send(stores, run, 'secret', 'key')).isRepeat, true);
      assert.equal((await send(stores, run, 'secret without a stream')).isRepeat, true);
      await relay(stores.outbox, run.publisher, { clock: run.clock, log: silent }).sweep(run.context());
      assert.deepEqual(
        run.publisher.published.map((sent) => `${textOf(sent)} ${sent.attributes['sequence']}`),
        ['first 1', 'third 3'],
      );
    },
  };
}
