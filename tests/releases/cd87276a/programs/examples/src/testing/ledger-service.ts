/** The inbox example, as a module for `exploreOnStack`. It creates the clients once per process and the handler once per run. */
import { Firestore } from '@google-cloud/firestore';
import { PubSub } from '@google-cloud/pubsub';
import { inbox } from 'pubsub-guarantees/dedup';
import { firestoreInbox } from 'pubsub-guarantees/dedup/firestore';
import { relay } from 'pubsub-guarantees/outbox';
import { pubsubPublisher } from 'pubsub-guarantees/publish/pubsub';
import type { StackService } from 'pubsub-guarantees/testing/stack';
import { book } from '../handlers.ts';

const firestore = new Firestore({ projectId: 'demo-project' });
const publisher = pubsubPublisher(new PubSub({ projectId: 'demo-project' }));

export const service: StackService = (_effects, { clock }) => {
  const store = firestoreInbox(firestore, { clock });
  return {
    handler: inbox(store, { publisher, clock })(book(firestore.doc('accounts/shop'), 'receipts')),
    sweep: relay(store.outbox, publisher, { clock }).sweep,
  };
};
