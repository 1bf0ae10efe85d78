/** Transactions and the inbox of `guarantees()` in Firestore. */
import { after } from 'node:test';
import { Firestore, type Transaction } from '@google-cloud/firestore';
import { open, startSuite } from './suite.ts';
import { transactionContract, transactionSubscribers } from './transaction-contract.ts';

const suite = await startSuite(transactionSubscribers('firestore'));
const firestore = new Firestore({ projectId: 'demo-project', databaseId: 'pubsub-guarantees' });
const collection = firestore.collection('rows');
after(() => firestore.terminate());

transactionContract<Transaction>({
  ...suite,
  open: (t) => open(t, { firestore }),
  write: async (transaction, text) => transaction.create(collection.doc(), { text }),
  async rows(prefix) {
    const texts = (await collection.get()).docs.map((document) => document.get('text'));
    return texts.filter((text) => text.startsWith(prefix)).toSorted();
  },
  inForeignTransaction: (work) => firestore.runTransaction(work),
});
