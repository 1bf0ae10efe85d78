/** The deduplication that most articles show: a transaction that reads and writes a marker. */
import { Firestore } from '@google-cloud/firestore';

export const firestore = new Firestore();

export const isNew = (messageId: string): Promise<boolean> =>
  firestore.runTransaction(async (transaction) => {
    const marker = firestore.collection('seen-messages').doc(messageId);
    if ((await transaction.get(marker)).exists) return false;
    transaction.set(marker, { seenAt: new Date() });
    return true;
  });
