import { Firestore } from '@google-cloud/firestore';
import { PubSub } from '@google-cloud/pubsub';
import { ack, consoleLog, contextFor, guarded, type Handler } from 'pubsub-guarantees';
import { dedup } from 'pubsub-guarantees/dedup';
import { firestoreClaims } from 'pubsub-guarantees/dedup/firestore';
import { delay } from 'pubsub-guarantees/delay';
import { orderedDelivery } from 'pubsub-guarantees/order';
import { firestoreStreams } from 'pubsub-guarantees/order/firestore';
import { pubsubPublisher } from 'pubsub-guarantees/publish/pubsub';
import { receive } from 'pubsub-guarantees/receive/pubsub';
import { firestoreLedger } from 'pubsub-guarantees/schedules/firestore';
import { clock, localQueue } from './local-queue.ts';

const handle: Handler = async (message) => {
  console.log(message.data.toString());
  return ack();
};

const pubsub = new PubSub();
const firestore = new Firestore();
const publisher = pubsubPublisher(pubsub);
const topic = 'projects/demo-project/topics/orders';
const ledger = firestoreLedger(firestore); // lets a publisher move or cancel a reminder
const streams = orderedDelivery(firestoreStreams(firestore));

const handler = guarded(handle, {
  publisher,
  deadLetterTopic: 'dead-letters',
  once: dedup(firestoreClaims(firestore)),
  inOrder: streams.middleware,
  later: delay(await localQueue(publisher, topic, ledger), { topic, ledger, clock }),
});
receive(pubsub.subscription('orders-sub'), handler, { consumer: 'shop', clock });

// For inOrder: the sweep continues a stream whose handler failed or whose process died.
// It runs the stream's waiting messages through `handler.inner`: here de-duplication, then your handler.
const sweep = streams.sweep(handler.inner);
// A sweep has no delivery, so `contextFor` gives it the consumer's name, a deadline and a log.
const context = () => contextFor(clock, { consumer: 'shop', log: consoleLog() });
setInterval(() => sweep(context()).catch(console.error), 10_000).unref();
