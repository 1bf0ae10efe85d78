import type { Firestore } from '@google-cloud/firestore';
import { outgoing, type Publisher } from 'pubsub-guarantees';
import { outbox, relay } from 'pubsub-guarantees/outbox';
import { firestoreOutbox } from 'pubsub-guarantees/outbox/firestore';

/**
 * Returns a function that publishes a customer's events in commit order. Each publishing service calls this once, and
 * the services share only the Firestore database.
 *
 * The outbox commits the sequence number together with the message, so a crash cannot leave a gap. You must also run
 * the relay's sweep, which publishes the messages that a crash leaves behind.
 */
export function customerEvents(firestore: Firestore, publisher: Publisher) {
  const store = firestoreOutbox(firestore);
  const box = outbox(store, { relay: relay(store, publisher) });
  return async (customer: string, eventId: string, text: string): Promise<void> => {
    const added = await firestore.runTransaction(async (transaction) => {
      const slot = await box.reserve(transaction, { id: eventId, sequenceKey: customer });
      return slot.add(outgoing('fifo-in', { data: text }));
    });
    await added.afterCommit();
  };
}
