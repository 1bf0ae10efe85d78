/**
 * The outbox example, as a module for `exploreOnStack`. Each message represents a request that its client retries until
 * it succeeds.
 */
import { Firestore } from '@google-cloud/firestore';
import { PubSub } from '@google-cloud/pubsub';
import { ack } from 'pubsub-guarantees';
import { outbox, relay } from 'pubsub-guarantees/outbox';
import { firestoreOutbox } from 'pubsub-guarantees/outbox/firestore';
import { pubsubPublisher } from 'pubsub-guarantees/publish/pubsub';
import type { StackService } from 'pubsub-guarantees/testing/stack';
import { keyOf, placeOrder } from '../handlers.ts';

const firestore = new Firestore({ projectId: 'demo-project' });
const publisher = pubsubPublisher(new PubSub({ projectId: 'demo-project' }));

export const service: StackService = (_effects, { clock }) => {
  const store = firestoreOutbox(firestore, { clock });
  const relayed = relay(store, publisher, { clock });
  const place = placeOrder(outbox(store, { relay: relayed, clock }), 'orders');
  return {
    async handler(request) {
      const order = { customer: 'customer-1', what: request.data.toString(), isPaid: true };
      const added = await place(firestore.doc(`orders/${keyOf(request)}`), order);
      await added.afterCommit();
      return ack();
    },
    sweep: relayed.sweep,
  };
};
