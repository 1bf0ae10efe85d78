import { initializeApp } from 'firebase-admin/app';
import { getFirestore } from 'firebase-admin/firestore';
import { runWith } from 'firebase-functions/v1';
import { runOnce } from 'pubsub-guarantees/dedup';
import { firestoreClaims } from 'pubsub-guarantees/dedup/firestore';
import { sendMail } from './send-mail';

const once = runOnce(firestoreClaims(getFirestore(initializeApp())), { consumer: 'send-mail' });

export const mailV1 = runWith({ failurePolicy: true })
  .pubsub.topic('mails')
  .onPublish(async ({ json: order }) => {
    await once(order.id, () => sendMail(order));
  });
