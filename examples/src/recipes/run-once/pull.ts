// oxlint-disable no-console, typescript/no-misused-promises
import { Firestore } from '@google-cloud/firestore';
import { PubSub } from '@google-cloud/pubsub';
import { runOnce } from 'pubsub-guarantees/dedup';
import { firestoreClaims } from 'pubsub-guarantees/dedup/firestore';
import { sendMail } from './send-mail.ts';

const once = runOnce(firestoreClaims(new Firestore()), { consumer: 'send-mail' });

new PubSub().subscription('mails').on('message', async (message) => {
  try {
    const order = JSON.parse(message.data.toString());
    await once(order.id, () => sendMail(order));
    message.ack();
  } catch (error) {
    console.error(error);
    message.nack();
  }
});
