import type { Firestore } from '@google-cloud/firestore';
import type { PubSub } from '@google-cloud/pubsub';
import {
  ack,
  compose,
  guarded,
  type Handler,
  type Message,
  type Middleware,
  PermanentError,
} from 'pubsub-guarantees';
import { dedup } from 'pubsub-guarantees/dedup';
import { firestoreClaims } from 'pubsub-guarantees/dedup/firestore';
import { pubsubPublisher } from 'pubsub-guarantees/publish/pubsub';
import { receive } from 'pubsub-guarantees/receive/pubsub';

type Card = { charge(cents: number, idempotencyKey: string): Promise<void> };

function orderOf({ data }: Message): { id: string; cents: number } {
  try {
    const { id, cents } = JSON.parse(data.toString());
    if (typeof id === 'string' && Number.isInteger(cents)) return { id, cents };
  } catch {
    // Invalid JSON is rejected below.
  }
  throw new PermanentError('INVALID_ORDER', 'An order must be JSON with id and cents.');
}

/** The publishers set no dedupId, so use the order ID. */
const byOrder: Middleware = (next) => async (message, context) =>
  next({ ...message, attributes: { ...message.attributes, dedupId: orderOf(message).id } }, context);

export function startBilling(pubsub: PubSub, firestore: Firestore, card: Card) {
  const charge: Handler = async (message) => {
    const { id, cents } = orderOf(message);
    await card.charge(cents, id);
    return ack();
  };
  const handler = guarded(charge, {
    publisher: pubsubPublisher(pubsub),
    deadLetterTopic: 'dead-letters',
    once: (next) => compose(next, [byOrder, dedup(firestoreClaims(firestore))]),
  });
  return receive(pubsub.subscription('orders-billing'), handler, { consumer: 'billing' });
}
