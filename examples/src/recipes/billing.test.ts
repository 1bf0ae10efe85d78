import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { guarantees } from 'pubsub-guarantees/app';
import { startProject } from 'pubsub-guarantees-emulator';
import { startBilling } from './billing.ts';

const project = await startProject({ config: join(import.meta.dirname, 'billing.yaml') });
after(() => project.close());

test('a repeated order is charged once, and an order without an ID is a dead letter', async () => {
  const app = guarantees();
  const charged: number[] = [];
  startBilling(app, { charge: async (cents) => void charged.push(cents) });

  await app.publish('orders', { id: 'order-1', cents: 1990 });
  await app.publish('orders', { id: 'order-1', cents: 1990 });
  await app.publish('orders', { cents: 500 });
  await project.idle();

  assert.deepEqual(charged, [1990]);
  const [letter] = project.deadLetters('billing');
  assert.equal(letter?.attributes['deadLetterReason'], 'SELECTOR_FAILED');
});
