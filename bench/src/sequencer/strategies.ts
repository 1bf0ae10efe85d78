/** Strategies for assigning sequence numbers to one key's messages. Each returns the number after it is committed. */
import { randomUUID } from 'node:crypto';
import type { Firestore } from '@google-cloud/firestore';
import type { OutgoingMessage, Publisher } from 'pubsub-guarantees';
import { outbox, outboxSender } from 'pubsub-guarantees/outbox';
import { sequencer } from 'pubsub-guarantees/sequence';
import { firestoreCounters } from 'pubsub-guarantees/order/firestore';
import { firestoreOutbox } from 'pubsub-guarantees/outbox/firestore';

type Publish = (key: string) => Promise<number>;

const MESSAGE: OutgoingMessage = {
  topic: 'projects/bench/topics/bench',
  data: Buffer.from('{"order":17,"state":"paid"}'),
  attributes: {},
};

export const WAYS = {
  /** Uses the sequencer with a stub publisher, so that only the numbering is measured. */
  sequencer(firestore: Firestore): Publish {
    const { publish } = sequencer(firestoreCounters(firestore));
    const publisher: Publisher = {
      publish: async ({ attributes }) => String(attributes['sequence']),
    };
    return async (key) => Number(await publish(publisher, key, MESSAGE));
  },

  /** The baseline: each sequence number takes one transaction that increments a counter document. */
  plain(firestore: Firestore): Publish {
    const counters = firestore.collection('plain-counters');
    return (key) =>
      firestore.runTransaction(async (transaction) => {
        const counter = counters.doc(key);
        const found = await transaction.get(counter);
        const next = Number(found.get('next') ?? 1);
        transaction.set(counter, { next: next + 1 });
        return next;
      });
  },

  /** Uses the outbox in the caller's transaction, which also writes a document. */
  reserve(firestore: Firestore): Publish {
    const box = outbox(firestoreOutbox(firestore));
    const orders = firestore.collection('orders');
    return async (sequenceKey) => {
      const { numbers } = await firestore.runTransaction(async (transaction) => {
        const slot = await box.reserve(transaction, { sequenceKey });
        transaction.set(orders.doc(randomUUID()), { state: 'paid' });
        return slot.add(MESSAGE);
      });
      return numbers[0] ?? Number.NaN;
    };
  },

  /** Uses the outbox without a caller transaction. The relay does not run. */
  sender(firestore: Firestore): Publish {
    const { send } = outboxSender(firestoreOutbox(firestore), (work) => firestore.runTransaction(work));
    return async (key) => (await send(key, MESSAGE))[0] ?? Number.NaN;
  },
} as const;

export type WayName = keyof typeof WAYS;
