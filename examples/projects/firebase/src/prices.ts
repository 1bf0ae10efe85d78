import { type DocumentSnapshot, getFirestore } from 'firebase-admin/firestore';
import { type Change, type FirestoreEvent, onDocumentWritten } from 'firebase-functions/firestore';
import { ack, compose, type Handler } from 'pubsub-guarantees';
import { cloudEventHandler, cloudEventOf } from 'pubsub-guarantees/receive';
import { newestChange } from './newest';

const copyPrice: Handler = async (message) => {
  const { after } = cloudEventOf<FirestoreEvent<Change<DocumentSnapshot>>>(message).data;
  const copy = getFirestore().doc(`prices/${after.id}`);
  await (after.exists ? copy.set({ cents: after.get('cents') ?? null }) : copy.delete());
  return ack();
};

export const prices = onDocumentWritten(
  { document: 'products/{id}', retry: true },
  cloudEventHandler(compose(copyPrice, [newestChange(getFirestore())]), { consumer: 'prices' }),
);
