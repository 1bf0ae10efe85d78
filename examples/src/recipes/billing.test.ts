import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Firestore } from '@google-cloud/firestore';
import { PubSub } from '@google-cloud/pubsub';
import { seedFrom, startStack, until } from 'pubsub-guarantees-emulator';
import { startBilling } from './billing.ts';

test('the billing example charges a duplicated order once and dead-letters an invalid order', async (t) => {
  const topics = {
    orders: { subscriptions: ['orders-billing'] },
    'dead-letters': { subscriptions: ['dead'] },
  };
  const stack = await startStack({ seed: seedFrom({ topics }) });
  Object.assign(process.env, {
    PUBSUB_EMULATOR_HOST: stack.addresses.pubsub,
    FIRESTORE_EMULATOR_HOST: stack.addresses.firestore,
    GOOGLE_CLOUD_PROJECT: stack.addresses.project,
    METADATA_SERVER_DETECTION: 'none',
  });
  const [pubsub, firestore] = [new PubSub(), new Firestore()];
  const charged: number[] = [];
  const billing = startBilling(pubsub, firestore, { charge: async (cents) => void charged.push(cents) });
  const reasons = new Set<string | undefined>();
  const dead = pubsub.subscription('dead').on('message', (letter) => {
    reasons.add(letter.attributes['deadLetterReason']);
    letter.ack();
  });
  t.after(async () => {
    await Promise.all([billing.close(), dead.close()]);
    await Promise.all([pubsub.close(), firestore.terminate()]);
    await stack.close();
  });

  // Pub/Sub stores the first publish twice, as it does when a client retries.
  stack.faults.set({
    rules: [
      { service: 'pubsub', method: 'Publish', resource: '*/orders', nth: 1, action: { type: 'duplicate' } },
    ],
  });
  await pubsub.topic('orders').publishMessage({ json: { id: 'order-1', cents: 1990 } });
  await pubsub.topic('orders').publishMessage({ json: { id: 'order-2' } });

  await until(() => {
    const { backlog, outstanding } = stack.state().pubsub as { backlog: number; outstanding: number };
    return backlog + outstanding === 0;
  }, 'every message is acknowledged');
  assert.deepEqual(stack.faults.fired(), [1]);
  assert.deepEqual(charged, [1990]);
  assert.deepEqual([...reasons], ['INVALID_ORDER']);
});
