/**
 * A program with one subscriber for each guarantee. It appends every effect to the file in its first argument, and a
 * message with `failsOnce` fails until a marker file exists. It runs unchanged by pull and by push.
 */
import { appendFileSync, existsSync, writeFileSync } from 'node:fs';
import { Firestore } from '@google-cloud/firestore';
import { type AppMessage, guarantees, refused } from 'pubsub-guarantees/app';
import { type Body, ORDER_SAGA } from './push-workload.ts';

const [effectsFile = ''] = process.argv.slice(2);
const firestore = new Firestore({ projectId: 'demo-project', databaseId: 'pubsub-guarantees' });
const app = guarantees({ firestore });

function failOnce({ id, failsOnce }: Body): void {
  const marker = `${effectsFile}.${id}`;
  if (failsOnce !== true || existsSync(marker)) return;
  writeFileSync(marker, '');
  throw new Error(`${id} fails once`);
}

function record(body: Body, atMs: number): void {
  failOnce(body);
  appendFileSync(effectsFile, `${JSON.stringify({ ...body, atMs, pid: process.pid })}\n`);
}

for (const name of ['once', 'later', 'ordered', 'debounced', 'receipts'])
  app.subscribe(name, (message, context) => record(message.json(), context.now()));

app.subscribe('batched', (messages) => messages.forEach((message) => record(message.json(), 0)), {
  batch: { maxMessages: 10, maxWait: '100ms' },
});

app.subscribe('inbox', async (message: AppMessage, { transaction }) => {
  const body = message.json<Body>();
  failOnce(body);
  transaction.create(firestore.collection('rows').doc(), { id: body.id });
  await app.publish('receipts', { id: `receipt-${body.id}` }, { transaction });
});

const addRow = (transaction: FirebaseFirestore.Transaction, id: string): unknown =>
  transaction.create(firestore.collection('rows').doc(), { id });

app.saga(ORDER_SAGA, {
  reserve: {
    do: (id: string, { transaction }) => void addRow(transaction, `reserve-${id}`),
    undo: (id: string, { transaction }) => void addRow(transaction, `release-${id}`),
  },
  charge: { do: (isDeclined: boolean) => (isDeclined ? refused('DECLINED') : undefined) },
});
