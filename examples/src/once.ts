/* oxlint-disable no-console -- an example shows what it does */
/**
 * Deduplication example: a payment is published three times, and the subscriber's handler charges once.
 *
 * It needs no function, because deduplication is a middleware around the handler. Run it while `npm start` is running,
 * with the two environment variables that it prints:
 *
 *   PUBSUB_EMULATOR_HOST=… FIRESTORE_EMULATOR_HOST=… npm exec -- node --conditions=source examples/src/once.ts
 */
import { randomUUID } from 'node:crypto';
import { Firestore } from '@google-cloud/firestore';
import { PubSub } from '@google-cloud/pubsub';
import { compose, type Middleware, outgoing } from 'pubsub-guarantees';
import { dedup } from 'pubsub-guarantees/dedup';
import { firestoreClaims } from 'pubsub-guarantees/dedup/firestore';
import { pubsubPublisher } from 'pubsub-guarantees/publish/pubsub';
import { receive } from 'pubsub-guarantees/receive/pubsub';
import { charge } from './handlers.ts';
import { localProject } from './local-stack.ts';

const projectId = await localProject('PUBSUB_EMULATOR_HOST', 'FIRESTORE_EMULATOR_HOST');
const pubsub = new PubSub({ projectId });
const firestore = new Firestore({ projectId });
const name = `example-once-${randomUUID()}`;
const [topic] = await pubsub.createTopic(name);
const [subscription] = await topic.createSubscription(name);

// The subscriber's handler uses a card service that only prints.
const handler = charge({ charge: async (_key, what) => console.log(`charging: ${what}`) });
// Record the outcome of each delivery, so that the example can stop after the third.
const outcomes: string[] = [];
const finished = Promise.withResolvers<void>();
const watch: Middleware = (next) => async (message, context) => {
  const outcome = await next(message, context);
  outcomes.push(outcome.kind === 'ack' ? outcome.reason : outcome.kind);
  if (outcomes.length === 3) finished.resolve();
  return outcome;
};
// The deduplication middleware runs between `watch` and the handler.
const once = dedup(firestoreClaims(firestore));
const receiver = receive(subscription, compose(handler, [watch, once]), { consumer: 'example-billing' });

// The publisher sets a dedupId, which identifies every copy, including a retry after a lost response.
const publisher = pubsubPublisher(pubsub);
const payment = outgoing(name, { data: 'order 42, 19.90 EUR', dedupId: 'payment-order-42' });
for (let attempt = 1; attempt <= 3; attempt += 1) await publisher.publish(payment);

await finished.promise;
console.log(`published 3 times; deliveries: ${outcomes.toSorted().toReversed().join(', ')}`);

await receiver.close();
await publisher.close();
await subscription.delete();
await topic.delete();
await pubsub.close();
await firestore.terminate();
