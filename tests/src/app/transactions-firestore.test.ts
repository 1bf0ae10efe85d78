/** Transactions and the inbox of `guarantees()` in Firestore. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { Firestore, type Transaction } from '@google-cloud/firestore';
import { until } from 'pubsub-guarantees-emulator';
import { inboxContract } from './inbox-contract.ts';
import { open, settled, startSuite } from './suite.ts';
import { transactionContract } from './transaction-contract.ts';
import { transactionSubscribers } from './transaction-ground.ts';

const suite = await startSuite(transactionSubscribers('firestore'));
const firestore = new Firestore({ projectId: 'demo-project', databaseId: 'pubsub-guarantees' });
const collection = firestore.collection('rows');
after(() => firestore.terminate());

const write = async (transaction: Transaction, text: string) =>
  transaction.create(collection.doc(), { text });
async function rows(prefix: string) {
  const texts = (await collection.get()).docs.map((document) => String(document.get('text')));
  return texts.filter((text) => text.startsWith(prefix)).toSorted();
}

async function injectFault(service: string, method: string, type: string, code?: string) {
  const rules = [{ service, method, times: 1, action: { type, code } }];
  const response = await fetch(`${process.env.LOCAL_STACK_CONTROL}/faults`, {
    method: 'POST',
    body: JSON.stringify({ rules }),
  });
  assert.ok(response.ok, await response.text());
}

test('a callback that Firestore reruns after a lost reply writes and publishes once', async (t) => {
  const app = open(t, { firestore });
  const numbers = [];
  app.subscribe('events', ({ attributes }) => numbers.push(attributes.sequence));
  let runs = 0;
  await app.transaction(async (transaction) => {
    if ((runs += 1) === 1) await injectFault('firestore', 'Commit', 'lose-reply', 'ABORTED');
    await write(transaction, 'lost reply');
    await app.publish('events', 'x', { transaction, sequenceKey: 'lost reply' });
  });
  await settled();
  assert.ok(runs > 1);
  assert.deepEqual([await rows('lost reply'), numbers], [['lost reply'], ['1']]);
});

test('a transaction resolves if its publish fails, and the sweep publishes the message', async (t) => {
  const app = open(t, { firestore });
  const bodies = [];
  app.subscribe('events', (message) => bodies.push(message.json()));
  await injectFault('pubsub', 'Publish', 'fail', 'PERMISSION_DENIED');
  await app.transaction((transaction) => app.publish('events', 'swept', { transaction }));
  assert.match(app.problems.join('\n'), /publish/);
  await suite.dev.advance('2m');
  await until(() => bodies.length > 0);
  await settled();
  assert.deepEqual(bodies, ['swept']);
});

const ground = {
  ...suite,
  open: (t) => open(t, { firestore }),
  write,
  rows,
  inForeignTransaction: (work) => firestore.runTransaction(work),
};
transactionContract(ground);
inboxContract(ground);
