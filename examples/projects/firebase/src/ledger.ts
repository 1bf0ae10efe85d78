import { FieldValue, getFirestore } from 'firebase-admin/firestore';
import { onMessagePublished } from 'firebase-functions/pubsub';
import { onSchedule } from 'firebase-functions/scheduler';
import { ack, consoleLog, contextFor, type Handler, systemClock } from 'pubsub-guarantees';
import { orderedDelivery } from 'pubsub-guarantees/order';
import { firestoreStreams } from 'pubsub-guarantees/order/firestore';
import { cloudEventHandler } from 'pubsub-guarantees/receive';

const consumer = 'ledger';
const streams = orderedDelivery(firestoreStreams(getFirestore()));

const append: Handler = async (message) => {
  const { account, entry } = JSON.parse(message.data.toString());
  await getFirestore()
    .doc(`accounts/${account}`)
    .update({ entries: FieldValue.arrayUnion(entry) });
  return ack();
};

export const ledger = onMessagePublished(
  { topic: 'entries', retry: true },
  cloudEventHandler(streams.middleware(append), { consumer }),
);

const sweep = streams.sweep(append);
export const sweepLedger = onSchedule({ schedule: 'every 1 minutes', timeoutSeconds: 90 }, async () => {
  await sweep(contextFor(systemClock(), { consumer, log: consoleLog() }));
});
