import { initializeApp } from 'firebase-admin/app';
import { FieldValue, getFirestore } from 'firebase-admin/firestore';
import { onDocumentCreated } from 'firebase-functions/firestore';
import { onMessagePublished } from 'firebase-functions/pubsub';
import { ack } from 'pubsub-guarantees';
import { inbox } from 'pubsub-guarantees/dedup';
import { firestoreInbox } from 'pubsub-guarantees/dedup/firestore';
import { cloudEventHandler, cloudEventOf } from 'pubsub-guarantees/receive';

const firestore = getFirestore(initializeApp());
const once = inbox(firestoreInbox(firestore));

const bookOrder = once(async (message, { transaction }) => {
  const { account, cents } = JSON.parse(message.data.toString());
  transaction.update(firestore.doc(`accounts/${account}`), { cents: FieldValue.increment(cents) });
  return ack();
});

export const book = onMessagePublished(
  { topic: 'orders', retry: true }, // Without retry, Firebase drops an event that fails.
  cloudEventHandler(bookOrder, { consumer: 'book' }),
);

const auditAccount = once(async (message, { transaction }) => {
  const { subject, time } = cloudEventOf(message);
  transaction.create(firestore.collection('audit').doc(), { subject, time });
  return ack();
});

export const audit = onDocumentCreated(
  { document: 'accounts/{id}', retry: true },
  cloudEventHandler(auditAccount, { consumer: 'audit' }),
);
