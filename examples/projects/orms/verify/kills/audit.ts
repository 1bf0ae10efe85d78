/**
 * `audit.ts DATABASE COUNT` receives the numbered messages and prints its progress. When no message is left anywhere,
 * it checks them against the invoices and prints `passed`. It runs throughout, and it has no relay. It fails as
 * soon as a subscriber has a dead letter.
 */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { type AppMessage, guarantees } from 'pubsub-guarantees/app';
import { openDatabase } from './database.ts';

const [name = '', count] = process.argv.slice(2);
const database = await openDatabase(name);
await database.createTables();

type Entry = Readonly<{ key: string; number: number; invoiceId: string }>;
const toEntry = ({ attributes, json }: AppMessage): Entry => ({
  key: `${attributes['sequenceKey']}`,
  number: Number(attributes['sequence']),
  invoiceId: json(),
});

// An ordered subscriber drops a repeated number, so a subscriber without guarantees records every copy.
const inOrder: Entry[] = [];
const copies: Entry[] = [];
const app = guarantees();
app.subscribe('ledger', (message) => void inOrder.push(toEntry(message)));
app.subscribe('copies', (message) => void copies.push(toEntry(message)));

async function hasMessagesLeft(): Promise<boolean> {
  if (await database.hasUnsentMessages()) return true;
  const { pubsub } = await (await fetch(`${process.env.LOCAL_STACK_CONTROL}/state`)).json();
  return pubsub.backlog + pubsub.outstanding > 0 || database.hasUnsentMessages();
}

async function assertNoDeadLetters(subscriber: string): Promise<void> {
  const { LOCAL_STACK_CONTROL: control, GOOGLE_CLOUD_PROJECT: project } = process.env;
  const url = `${control}/v1/projects/${project}/subscriptions/${subscriber}-dead-letters:pull`;
  const body = JSON.stringify({ maxMessages: 10, returnImmediately: true });
  const response = await fetch(url, { method: 'POST', body });
  const text = await response.text();
  assert.ok(response.ok, text);
  assert.deepEqual(JSON.parse(text).receivedMessages ?? [], [], `${subscriber} has dead letters: ${text}`);
}

do {
  await Promise.all(['billing', 'ledger', 'copies'].map(assertNoDeadLetters));
  console.log(`received ${inOrder.length}`);
  await sleep(250);
} while (inOrder.length < Number(count) || (await hasMessagesLeft()));

const orderIds = Array.from({ length: Number(count) }, (_, index) => `order-${index}`).toSorted();
const ids = (await database.ids()).toSorted();
const invoiceIds = ids.filter((id) => id.startsWith('invoice'));
assert.deepEqual(
  ids.filter((id) => id.startsWith('order')),
  orderIds,
);
assert.deepEqual(invoiceIds.map((id) => id.split(' ')[1]).toSorted(), orderIds, 'one invoice for each order');
assert.deepEqual(
  inOrder.map(({ invoiceId }) => invoiceId).toSorted(),
  invoiceIds,
  'one message for each invoice',
);

const streams = Map.groupBy(inOrder, ({ key }) => key);
for (const entries of streams.values()) {
  const numbers = entries.map(({ number }) => number);
  assert.deepEqual(
    numbers,
    numbers.map((_, index) => index + 1),
    'no gap',
  );
}
const distinct = (entries: readonly Entry[]) => new Set(entries.map((entry) => JSON.stringify(entry)));
assert.deepEqual(distinct(copies), distinct(inOrder), 'no number belongs to two messages');

console.log(
  `passed: ${invoiceIds.length} invoices, ${inOrder.length} messages in ${streams.size} streams, ${copies.length - inOrder.length} extra copies`,
);
