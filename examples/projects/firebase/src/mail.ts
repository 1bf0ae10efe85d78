import { initializeApp } from 'firebase-admin/app';
import { getFirestore } from 'firebase-admin/firestore';
import { onMessagePublished } from 'firebase-functions/pubsub';
import { runOnce } from 'pubsub-guarantees/dedup';
import { firestoreClaims } from 'pubsub-guarantees/dedup/firestore';
import { sendMail } from './send-mail';

const once = runOnce(firestoreClaims(getFirestore(initializeApp())), { consumer: 'send-mail' });

export const mail = onMessagePublished({ topic: 'mails', retry: true }, async (event) => {
  const order = event.data.message.json;
  await once(order.id, () => sendMail(order));
});
