/* oxlint-disable no-console -- an example shows what it does */
/**
 * Inbox example: a payment is published three times, and the balance in Firestore increases once. The handler's write,
 * the deduplication record and the receipt commit together, so a crash cannot separate them.
 *
 * Run it while `npm start` is running, with the two environment variables that it prints:
 *
 *   PUBSUB_EMULATOR_HOST=… FIRESTORE_EMULATOR_HOST=… npm exec -- node --conditions=source examples/src/inbox.ts
 */
import { randomUUID } from 'node:crypto';
import { Firestore } from '@google-cloud/firestore';
import { PubSub } from '@google-cloud/pubsub';
import { compose, type Middleware, outgoing } from 'pubsub-guarantees';
import { inbox } from 'pubsub-guarantees/dedup';
import { relay } from 'pubsub-guarantees/outbox';
import { firestoreInbox } from 'pubsub-guarantees/dedup/firestore';
import { pubsubPublisher } from 'pubsub-guarantees/publish/pubsub';
import { receive } from 'pubsub-guarantees/receive/pubsub';
import { book } from './handlers.ts';
import { localProject } from './local-stack.ts';

const projectId = await localProject('PUBSUB_EMULATOR_HOST', 'FIRESTORE_EMULATOR_HOST');
const pubsub = new PubSub({ projectId });
const firestore = new Firestore({ projectId });
const publisher = pubsubPublisher(pubsub);
const id = randomUUID();
const [payments] = await pubsub.createTopic(`example-payments-${id}`);
const [receipts] = await pubsub.createTopic(`example-receipts-${id}`);
const [subscription] = await payments.createSubscription(`example-payments-${id}`);
const [mail] = await receipts.createSubscription(`example-receipts-${id}`);
const account = firestore.doc(`example-accounts/${id}`);

// In production, also run relay(store.outbox, publisher).sweep(…) about once a minute, to publish receipts after a
// crash.
const store = firestoreInbox(firestore);
const once = inbox(store, { publisher })(book(account, receipts.name));

const outcomes: string[] = [];
const finished = Promise.withResolvers<void>();
const watch: Middleware = (next) => async (message, context) => {
  const outcome = await next(message, context);
  outcomes.push(outcome.kind === 'ack' ? outcome.reason : outcome.kind);
  if (outcomes.length === 3) finished.resolve();
  return outcome;
};
const receiver = receive(subscription, compose(once, [watch]), { consumer: 'example-ledger' });
const received: string[] = [];
mail.on('message', (receipt) => {
  received.push(receipt.data.toString());
  receipt.ack();
});

const payment = outgoing(payments.name, { data: '{"amount":10}', dedupId: 'payment-order-42' });
for (let attempt = 1; attempt <= 3; attempt += 1) await publisher.publish(payment);

await finished.promise;
// A receipt is published before its payment is acknowledged, but takes a moment to arrive.
for (let wait = 0; wait < 50 && received.length === 0; wait += 1)
  await new Promise((resolve) => setTimeout(resolve, 100));
const stored = await account.get();
console.log(`deliveries: ${outcomes.toSorted().toReversed().join(', ')}`);
console.log(`payments booked: ${stored.get('payments')}, balance: ${stored.get('balance')} EUR`);
console.log(`receipts: ${received.join(', ')}`);
const { due: pending } = await relay(store.outbox, publisher).sweep({ signal: new AbortController().signal });
console.log(`left in the outbox: ${pending}`);

await receiver.close();
await mail.close();
await publisher.close();
await Promise.all([subscription.delete(), mail.delete()]);
await Promise.all([payments.delete(), receipts.delete()]);
await pubsub.close();
await firestore.terminate();
