/**
 * Explores the Firestore examples with the real clients. Each crash needs a new process, so `npm test` samples a few
 * cases and the full run runs them all.
 */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { exploreOnStack } from 'pubsub-guarantees/testing/stack';
import { seedFrom, startStack } from 'pubsub-guarantees-emulator';
import { byDepth } from 'pubsub-guarantees/src/fixtures/depth.ts';

const runs = byDepth(3, 2_000);

const stack = await startStack({ seed: seedFrom({ topics: { receipts: {}, orders: {} } }) });
after(() => stack.close());

test('inbox: books a payment once, wherever the process is killed', async () => {
  await exploreOnStack(stack, {
    module: new URL('ledger-service.ts', import.meta.url),
    messages: [{ data: { amount: 10 }, dedupId: 'payment-1' }],
    invariants: {
      booked: ({ documents }) => assert.deepEqual(documents['accounts/shop'], { balance: 10, payments: 1 }),
      receipt: ({ published }) => published[0]?.data.toString() === 'received: 10 EUR',
    },
    runs,
  });
});

test('outbox: stores an order together with its event, wherever the process is killed', async () => {
  await exploreOnStack(stack, {
    module: new URL('orders-service.ts', import.meta.url),
    messages: [{ data: 'a book', dedupId: 'order-1' }],
    invariants: {
      placed: ({ documents }) => 'orders/order-1' in documents,
      announced: ({ published }) => published[0]?.attributes['sequence'] === '1',
    },
    runs,
  });
});
