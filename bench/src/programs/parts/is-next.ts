/** The ordering that most articles show: a transaction that advances a counter. */
import { firestore } from './is-new.ts';

export const isNext = ({ sequenceKey = '', sequence }: Readonly<Record<string, string>>): Promise<boolean> =>
  firestore.runTransaction(async (transaction) => {
    const counter = firestore.collection('counters').doc(sequenceKey);
    const next = Number((await transaction.get(counter)).get('next') ?? 1);
    if (Number(sequence) !== next) return false;
    transaction.set(counter, { next: next + 1 });
    return true;
  });
