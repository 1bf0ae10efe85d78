/**
 * Checks that `guarantees()` finds the records of an earlier release. It chooses the collection and consumer names
 * itself, so those names must not change.
 */
import assert from 'node:assert/strict';
import type { Firestore } from '@google-cloud/firestore';
import { PubSub } from '@google-cloud/pubsub';
import type { Pool } from 'pg';
import { silent } from 'pubsub-guarantees';
import type { App, GuaranteesOptions } from 'pubsub-guarantees/app';
import { relay } from 'pubsub-guarantees/outbox';
import { firestoreOutbox } from 'pubsub-guarantees/outbox/firestore';
import { seedFrom, startStack, until } from 'pubsub-guarantees-emulator';
import { DOWNTIME_MS, PROJECT, type Scenario, textOf } from '../scenario.ts';

type Stores = Readonly<{ firestore: Firestore }>;
type PostgresStores = Readonly<{ pool: Pool }>;
type AnyStores = Stores | PostgresStores;

const SUBSCRIBERS = {
  billing: { deadLetterTopic: 'dead', once: true, inOrder: true },
  mirror: { deadLetterTopic: 'dead', latest: { key: 'body:/id', version: 'body:/version' } },
} as const;

type AppSetup = Readonly<{
  /** The subscriber of each topic that exists. */
  topics: Readonly<Record<string, string>>;
  subscribers: NonNullable<GuaranteesOptions['subscribers']>;
}>;

/** Runs `work` with an app on an empty Pub/Sub emulator, and waits until every message is acknowledged. */
async function withApp(
  stores: AnyStores,
  setup: AppSetup,
  work: (app: App<unknown>) => Promise<void>,
): Promise<void> {
  const { guarantees } = await import('pubsub-guarantees/app');
  const topics = Object.fromEntries(
    Object.entries({ ...setup.topics, dead: 'dead' }).map(([id, name]) => [
      id,
      { subscriptions: { [name]: {} } },
    ]),
  );
  const stack = await startStack({ project: PROJECT, seed: seedFrom({ project: PROJECT, topics }) });
  const pubsub = new PubSub({ projectId: PROJECT, apiEndpoint: stack.addresses.pubsub });
  const options = { pubsub, subscribers: setup.subscribers, log: silent };
  const app =
    'pool' in stores
      ? guarantees({ ...options, postgres: stores.pool })
      : guarantees({ ...options, firestore: stores.firestore });
  try {
    await work(app as App<unknown>);
    await until(() => {
      const { outstanding, backlog } = stack.state().pubsub as { outstanding: number; backlog: number };
      return outstanding + backlog === 0;
    }, 'every message is acknowledged, and none is a dead letter');
  } finally {
    await app.close();
    await pubsub.close();
    await stack.close();
  }
}

/** Returns the messages that reached a handler. */
async function runApp(stores: Stores, publish: (app: App<unknown>) => Promise<void>): Promise<string[]> {
  const handled: string[] = [];
  await withApp(
    stores,
    { topics: { orders: 'billing', products: 'mirror' }, subscribers: SUBSCRIBERS },
    (app) => {
      for (const name of Object.keys(SUBSCRIBERS)) app.subscribe(name, (one) => handled.push(one.text()));
      return publish(app);
    },
  );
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

/** Runs an app whose inbox publishes a numbered invoice for each order. */
async function withBilling(
  stores: AnyStores,
  topics: AppSetup['topics'],
  work: (app: App<unknown>) => Promise<void>,
): Promise<void> {
  const subscribers = {
    billing: { deadLetterTopic: 'dead', inbox: true, store: 'pool' in stores ? 'postgres' : 'firestore' },
    shipping: { deadLetterTopic: 'dead' },
  } as const;
  await withApp(stores, { topics, subscribers }, (app) => {
    app.subscribe('billing', async (order, { transaction }) => {
      await app.publish('invoices', order.json(), { transaction, sequenceKey: 'customer' });
    });
    return work(app);
  });
}

export const transactionsScenario: Scenario<AnyStores> = {
  name: 'transactions',
  outcome:
    "an app publishes its committed messages, continues their numbering, and drops its inbox's duplicates",
  sinceFormat: 4,

  // The topic `invoices` does not exist yet, so the committed messages stay in the outbox.
  write: (stores) =>
    withBilling(stores, { orders: 'billing' }, async (app) => {
      await app.transaction((transaction) =>
        app.publish('invoices', 'deposit', { transaction, sequenceKey: 'customer' }),
      );
      await app.publish('orders', 'tea', { dedupId: 'tea' });
    }),

  async resume(stores) {
    const invoices = new Set<string>();
    const epochs = new Set<string | undefined>();
    await withBilling(stores, { orders: 'billing', invoices: 'shipping' }, async (app) => {
      app.subscribe('shipping', (invoice) => {
        const { sequenceKey, sequence, sequenceEpoch } = invoice.attributes;
        invoices.add(`${sequenceKey} ${sequence} ${invoice.json<string>()}`);
        epochs.add(sequenceEpoch);
      });
      await until(() => invoices.size >= 2, 'the relay publishes the recorded invoices');
      for (const id of ['tea', 'cake']) await app.publish('orders', id, { dedupId: id });
      await until(() => [...invoices].some((text) => text.endsWith('cake')), 'the new invoice arrives');
      // This number shows whether the duplicate has added an invoice.
      await app.transaction((transaction) =>
        app.publish('invoices', 'total', { transaction, sequenceKey: 'customer' }),
      );
      await until(() => [...invoices].some((text) => text.endsWith('total')), 'the last invoice arrives');
    });
    assert.deepEqual(
      [...invoices].toSorted(),
      ['1 deposit', '2 tea', '3 cake', '4 total'].map((text) => `invoices:customer ${text}`),
    );
    assert.equal(epochs.size, 1);
  },
};

const NO_SUBSCRIBERS: AppSetup = { topics: {}, subscribers: {} };

export const provisionalTimesScenario: Scenario<Stores> = {
  name: 'provisional-times',
  outcome: "a transaction's last change of a key gets the commit's time, and its earlier change precedes it",
  sinceFormat: 8,

  // The topic does not exist yet, so the messages stay in the outbox. The app's clock differs from Firestore's.
  write: (stores) =>
    withApp(stores, NO_SUBSCRIBERS, (app) =>
      app.transaction(async (transaction) => {
        for (const text of ['earlier', 'last'])
          await app.publish('reminders', text, { transaction, scheduleKey: 'cart', delay: '1h' });
      }),
    ),

  async resume({ firestore }, { clock, publisher, context }) {
    await relay(firestoreOutbox(firestore, { clock }), publisher, { clock, log: silent }).sweep(context());
    const commitMs = clock.now() - DOWNTIME_MS;
    const offsets = publisher.published.map((sent) => [
      JSON.parse(textOf(sent)),
      Date.parse(sent.attributes['originPublishTime'] ?? '') - commitMs,
    ]);
    assert.deepEqual(Object.fromEntries(offsets), { earlier: -1, last: 0 });
  },
};

export const appJobsScenario: Scenario<PostgresStores> = {
  name: 'app-jobs',
  outcome: 'an app runs a job that was enqueued in a transaction, and its key holds',
  sinceFormat: 4,

  write: (stores) =>
    withApp(stores, NO_SUBSCRIBERS, async (app) => {
      await app.transaction((transaction) => app.enqueue('receipt', 'original', { transaction, key: '17' }));
    }),

  async resume(stores) {
    const countJobs = async () => (await stores.pool.query('select from jobs.job')).rowCount;
    const bodies: unknown[] = [];
    await withApp(stores, NO_SUBSCRIBERS, async (app) => {
      assert.equal(await countJobs(), 1);
      await app.enqueue('receipt', 'original', { key: '17' });
      assert.equal(await countJobs(), 1);
      app.job('receipt', ({ body }) => void bodies.push(body));
      await until(() => bodies.length > 0, 'the job runs');
    });
    assert.deepEqual(bodies, ['original']);
  },
};
