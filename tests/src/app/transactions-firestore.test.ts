/** Transactions and the inbox of `guarantees()` in Firestore. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { Firestore, type Transaction } from '@google-cloud/firestore';
import { until } from 'pubsub-guarantees-emulator';
import { escapeContract } from './escape-contract.ts';
import { inboxContract } from './inbox-contract.ts';
import { open, setFaults, settled, startSuite } from './suite.ts';
import { transactionContract } from './transaction-contract.ts';
import { transactionSubscribers } from './transaction-ground.ts';

const suite = await startSuite(`${transactionSubscribers('firestore')}  reruns: { topic: reruns }
  swept: { topic: swept }
`);
const firestore = new Firestore({ projectId: 'demo-project', databaseId: 'pubsub-guarantees' });
const collection = firestore.collection('rows');
after(() => firestore.terminate());

const write = async (transaction: Transaction, text: string) =>
  transaction.create(collection.doc(), { text });
async function rows(prefix: string) {
  const texts = (await collection.get()).docs.map((document) => String(document.get('text')));
  return texts.filter((text) => text.startsWith(prefix)).toSorted();
}

const sweepUntil = (isDone: () => boolean) =>
  until(async () => isDone() || (await suite.dev.advance('1m'), false), undefined, 1_000);

test('a callback that Firestore reruns after a lost reply writes and publishes once', async (t) => {
  const app = open(t, { firestore });
  const numbers = new Set();
  app.subscribe('reruns', ({ attributes }) => numbers.add(attributes.sequence));
  let runs = 0;
  await app.transaction(async (transaction) => {
    const fault = { service: 'firestore', method: 'Commit', action: { type: 'lose-reply', code: 'ABORTED' } };
    await ((runs += 1) === 1 ? setFaults(fault) : setFaults());
    await write(transaction, 'lost reply');
    await app.publish('reruns', 'x', { transaction, sequenceKey: 'lost reply' });
  });
  // The sweep may have leased the stream and lost its reply too.
  await sweepUntil(() => numbers.size > 0);
  await settled();
  assert.ok(runs > 1);
  assert.deepEqual([await rows('lost reply'), [...numbers]], [['lost reply'], ['1']]);
});

test("a commit that fails in an outage is the toolkit's failure, and a rejected write keeps its code", async (t) => {
  const app = open(t, { firestore });
  const document = collection.doc();
  await document.create({ text: 'exists' });
  await assert.rejects(
    app.transaction(async (transaction) => transaction.create(document, {})),
    { code: 6 },
  );
  await setFaults({
    service: 'firestore',
    method: 'Commit',
    action: { type: 'fail', code: 'PERMISSION_DENIED' },
  });
  t.after(() => setFaults());
  await assert.rejects(
    app.transaction((transaction) => write(transaction, 'denied')),
    { code: 'STORE_UNAVAILABLE' },
  );
});

for (const rerun of ['uses another key', 'publishes nothing', 'throws'])
  test(`after a lost reply, a transaction returns the committed result although its rerun ${rerun}`, async (t) => {
    const app = open(t, { firestore });
    let runs = 0;
    const result = await app.transaction(async (transaction) => {
      const fault = {
        service: 'firestore',
        method: 'Commit',
        action: { type: 'lose-reply', code: 'ABORTED' },
      };
      await ((runs += 1) === 1 ? setFaults(fault) : setFaults());
      await write(transaction, `${rerun} ${runs}`);
      if (runs > 1 && rerun === 'throws') throw new Error('Sold out.');
      if (runs === 1 || rerun === 'uses another key')
        await app.publish('rows', 'x', { transaction, sequenceKey: `${rerun} ${runs}` });
      return runs;
    });
    assert.deepEqual([runs, result, await rows(rerun)], [2, 1, [`${rerun} 1`]]);
  });

test('a transaction resolves if its publish fails, and the sweep publishes the message', async (t) => {
  const app = open(t, { firestore });
  const bodies = new Set();
  app.subscribe('swept', (message) => bodies.add(message.json()));
  await setFaults({
    service: 'pubsub',
    method: 'Publish',
    action: { type: 'fail', code: 'PERMISSION_DENIED' },
  });
  await app.transaction((transaction) => app.publish('swept', 'swept', { transaction }));
  assert.match(app.problems.join('\n'), /publish/);
  await setFaults();
  await sweepUntil(() => bodies.size > 0);
  await settled();
  assert.deepEqual([...bodies], ['swept']);
});

const ground = {
  ...suite,
  open: (t) => open(t, { firestore }),
  write,
  rows,
  inForeignTransaction: (work) => firestore.runTransaction(work),
};
transactionContract(ground);
escapeContract(ground);
inboxContract(ground);
