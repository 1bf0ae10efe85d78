/**
 * Checks that `guarantees()` finds the records of an earlier release. It chooses the collection and consumer names
 * itself, so those names must not change.
 */
import assert from 'node:assert/strict';
import type { Firestore } from '@google-cloud/firestore';
import { PubSub } from '@google-cloud/pubsub';
import { silent } from 'pubsub-guarantees';
import type { Guarantees } from 'pubsub-guarantees/app';
import { seedFrom, startStack, until } from 'pubsub-guarantees-emulator';
import { PROJECT, type Scenario } from '../scenario.ts';

type Stores = Readonly<{ firestore: Firestore }>;

const SUBSCRIBERS = {
  billing: { deadLetterTopic: 'dead', once: true, inOrder: true },
  mirror: { deadLetterTopic: 'dead', latest: { key: 'body:/id', version: 'body:/version' } },
} as const;

/** Returns the messages that reached a handler. */
async function runApp({ firestore }: Stores, publish: (app: Guarantees) => Promise<void>): Promise<string[]> {
  const { guarantees } = await import('pubsub-guarantees/app');
  const topics = {
    orders: { subscriptions: { billing: {} } },
    products: { subscriptions: { mirror: {} } },
    dead: { subscriptions: { dead: {} } },
  };
  const stack = await startStack({ project: PROJECT, seed: seedFrom({ project: PROJECT, topics }) });
  const pubsub = new PubSub({ projectId: PROJECT, apiEndpoint: stack.addresses.pubsub });
  const app = guarantees({ pubsub, firestore, subscribers: SUBSCRIBERS, log: silent });
  const handled: string[] = [];
  try {
    for (const name of Object.keys(SUBSCRIBERS)) app.subscribe(name, (one) => handled.push(one.text()));
    await publish(app);
    await until(() => {
      const { outstanding, backlog } = stack.state().pubsub as { outstanding: number; backlog: number };
      return outstanding + backlog === 0;
    }, 'every message is acknowledged, and none is a dead letter');
  } finally {
    await app.close();
    await pubsub.close();
    await stack.close();
  }
  return handled;
}

export const appScenario: Scenario<Stores> = {
  name: 'app',
  outcome: 'subscribers drop a duplicate and an older version, and release a held message',
  sinceFormat: 3,

  async write(stores) {
    await runApp(stores, async (app) => {
      await app.publish('orders', 'charge', { dedupId: 'order-1' });
      await app.publish('orders', 2, { sequenceKey: 'customer', sequence: 2, dedupId: 'step-2' });
      await app.publish('products', { id: 'tea', version: 5 });
    });
  },

  async resume(stores) {
    const handled = await runApp(stores, async (app) => {
      await app.publish('orders', 'charge', { dedupId: 'order-1' });
      await app.publish('orders', 1, { sequenceKey: 'customer', sequence: 1, dedupId: 'step-1' });
      await app.publish('products', { id: 'tea', version: 4 });
    });
    assert.deepEqual(handled, ['1', '2']);
  },
};
