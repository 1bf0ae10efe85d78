/* oxlint-disable no-console -- an example shows what it does */
/**
 * Outbox example: each order commits together with its numbered event, and a relay publishes the event afterwards. One
 * order fails halfway, so it stores no order, no event and no sequence number.
 *
 * Run it while `npm start` is running, with the two environment variables that it prints:
 *
 *   PUBSUB_EMULATOR_HOST=… FIRESTORE_EMULATOR_HOST=… npm exec -- node --conditions=source examples/src/outbox.ts
 */
import { randomUUID } from 'node:crypto';
import { Firestore } from '@google-cloud/firestore';
import { PubSub } from '@google-cloud/pubsub';
import { outbox, relay } from 'pubsub-guarantees/outbox';
import { firestoreOutbox } from 'pubsub-guarantees/outbox/firestore';
import { pubsubPublisher } from 'pubsub-guarantees/publish/pubsub';
import { placeOrder } from './handlers.ts';
import { localProject } from './local-stack.ts';

const projectId = await localProject('PUBSUB_EMULATOR_HOST', 'FIRESTORE_EMULATOR_HOST');
const pubsub = new PubSub({ projectId });
const firestore = new Firestore({ projectId });
const run = randomUUID();
const [topic] = await pubsub.createTopic(`example-outbox-${run}`);
const [subscription] = await topic.createSubscription(`example-outbox-${run}`);

// #region placing
const publisher = pubsubPublisher(pubsub);
const store = firestoreOutbox(firestore);
const relayed = relay(store, publisher);
const place = placeOrder(outbox(store, { relay: relayed }), topic.name);
const order = (what: string, isPaid: boolean) =>
  place(firestore.collection('example-orders').doc(), { customer: `customer-${run}`, what, isPaid });

// `afterCommit` publishes the event immediately.
const first = await order('a book', true);
await first.afterCommit();
await order('a yacht', false).catch((error: Error) => console.log(error.message));
// Skip `afterCommit` to simulate a crash. The next sweep publishes the row, either here or in the local stack.
await order('a pen', true);
await relayed.sweep({ signal: new AbortController().signal });
// #endregion
console.log('left behind, and published by a pass:');

const finished = Promise.withResolvers<void>();
const seen: string[] = [];
subscription.on('message', (message) => {
  message.ack();
  seen.push(`${message.attributes['sequence']} ${message.data.toString()}`);
  if (seen.length === 2) finished.resolve();
});
await finished.promise;
for (const line of seen.toSorted()) console.log(line);

await subscription.close();
await publisher.close();
await subscription.delete();
await topic.delete();
await pubsub.close();
await firestore.terminate();
