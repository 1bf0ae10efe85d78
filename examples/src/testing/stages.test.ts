/** Runs `explore` once for each stage. `charge`, `ship` and `remind` are the example handlers in ../handlers.ts. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ack, outgoing } from 'pubsub-guarantees';
import { complete, type JobHandler, type MemoryJobTransaction } from 'pubsub-guarantees/jobs';
import type { PostgresTransaction } from 'pubsub-guarantees/jobs/postgres';
import { done, type ParticipantStep, refused, undone } from 'pubsub-guarantees/sagas';
import { effect, explore, type MemoryTransaction } from 'pubsub-guarantees/testing';
import { byDepth } from 'pubsub-guarantees/src/fixtures/depth.ts';
import { type Card, charge, keyOf, type Reminders, remind, ship, type Tracking } from '../handlers.ts';
import { roles } from '../jobs/roles.ts';
import { foodOrder } from '../sagas/food-order.ts';

test('explore passes a pull handler that acks after an idempotent charge', async () => {
  // #region pull
  await explore({
    stage: 'pull',
    effects: { card: effect<Card>({ idempotentBy: (key) => key }) },
    handler:
      ({ card }) =>
      async (message) => {
        await card.charge(message.id, message.data.toString());
        message.ack();
      },
    messages: [{ data: '19.90 EUR' }],
  });
  // #endregion
});

test('the deduplication example charges once for a duplicate payment under every fault', async () => {
  // #region once
  const payment = { data: '19.90 EUR', dedupId: 'payment-42' };
  await explore({
    stage: 'once',
    effects: { card: effect<Card>({ idempotentBy: (key) => key }) },
    handler: ({ card }) => charge(card),
    messages: [payment, payment],
    invariants: { charged: ({ effects }) => effects.card.applied.length === 1 },
  });
  // #endregion
});

test('an inbox handler decrements the stock once per order under every fault', async () => {
  // #region inbox
  await explore({
    stage: 'inbox',
    documents: { stock: 10 },
    handler:
      () =>
      async (_message, { transaction }) => {
        transaction.set('stock', Number(await transaction.get('stock')) - 1);
        return ack();
      },
    messages: [{ data: 'order 1' }, { data: 'order 2' }],
    invariants: { sold: ({ documents }) => documents['stock'] === 8 },
  });
  // #endregion
});

test('the ordering example records shuffled messages in sequence under every fault', async () => {
  // #region inOrder
  await explore({
    stage: 'inOrder',
    effects: { tracking: effect<Tracking>({ idempotentBy: (number) => number }) },
    handler: ({ tracking }) => ship(tracking),
    messages: [3, 1, 2].map((sequence) => ({ data: 'scanned', sequence, sequenceKey: 'parcel-7' })),
    invariants: {
      ordered: ({ effects }) => effects.tracking.applied.map(({ args }) => args[0]).join() === '1,2,3',
    },
  });
  // #endregion
});

test('the delay example sends its reminder once under every fault', async () => {
  // #region later
  await explore({
    stage: 'later',
    effects: { reminders: effect<Reminders>({ idempotentBy: (key) => key }) },
    handler: ({ reminders }) => remind(reminders),
    messages: [{ data: 'the trial ends', dedupId: 'trial-7', delay: '14d' }],
    invariants: { reminded: ({ effects }) => effects.reminders.applied.length === 1 },
  });
  // #endregion
});

test('a pipeline delivers only the new version of a rescheduled reminder under every injected fault', async () => {
  // #region pipeline
  await explore({
    stage: 'pipeline',
    effects: { reminders: effect<Reminders>({ idempotentBy: (key) => key }) },
    handler: ({ reminders }) => remind(reminders),
    messages: [
      { data: 'at eight', scheduleKey: 'dinner', delay: '3m' },
      { data: 'at nine', scheduleKey: 'dinner', delay: '4m' },
    ],
    invariants: {
      moved: ({ effects }) => effects.reminders.applied.map(({ args }) => args[1]).join() === 'at nine',
    },
  });
  // #endregion
});

test('an outbox handler stores its order and publishes its event under every fault', async () => {
  // #region outbox
  await explore({
    stage: 'outbox',
    handler:
      () =>
      async (request, { transact, outbox }) => {
        const added = await transact(async (transaction) => {
          const slot = await outbox.reserve(transaction, { id: keyOf(request) });
          if (!slot.isRepeat) transaction.set('order', 'placed');
          return slot.add(outgoing('orders', { data: 'placed' }));
        });
        await added.afterCommit();
      },
    messages: [{ data: 'a book' }],
    invariants: { both: ({ documents, published }) => 'order' in documents && published.length > 0 },
  });
  // #endregion
});

test('a job handler charges once under every fault', async () => {
  // #region jobs
  await explore({
    stage: 'jobs',
    effects: { card: effect<Card>({ idempotentBy: (key) => key }) },
    handler({ card }) {
      const renew: JobHandler = async (job) => {
        await card.charge(`job ${job.id}`, 'a month');
        return complete({});
      };
      return {
        toJob: (message) => ({ role: 'billing', kind: 'renew', payload: message.data.toString() }),
        roles: { billing: { runTimeout: '10m', handle: { renew } } },
      };
    },
    messages: [{ data: 'customer-7' }],
    invariants: { charged: ({ effects }) => effects.card.applied.length === 1 },
  });
  // #endregion
});

/** Emulates the example's five SQL statements on documents. Each table is a list of its inserted values. */
const asSql = (tx: MemoryJobTransaction) =>
  ({
    async query(text: string, values: readonly unknown[]) {
      const [, table = ''] = /acquisition\.(\w+)/.exec(text) ?? [];
      const [, column] = /^select (\w+)/.exec(text) ?? [];
      const inserted = ((await tx.get(table)) ?? []) as readonly string[];
      if (column !== undefined)
        return { rows: inserted.map((value) => ({ [column]: JSON.parse(value) as unknown })) };
      tx.set(table, [...inserted, String(values[1])]);
      return { rows: [] };
    },
  }) as unknown as PostgresTransaction;

test('the jobs example exports a scene once across its three job queues under every injected fault', async () => {
  const overDocuments = Object.entries(roles).map(([name, role]) => {
    const handle = Object.entries(role.handle).map(
      ([kind, run]): [string, JobHandler<MemoryJobTransaction>] => [
        kind,
        (job, context) => run(job, { ...context, transaction: () => context.transaction().then(asSql) }),
      ],
    );
    return [name, { ...role, handle: Object.fromEntries(handle) }] as const;
  });
  await explore({
    stage: 'jobs',
    handler: () => ({
      toJob: () => ({ role: 'ingest', kind: 'scene', payload: { scene: 12 } }),
      roles: Object.fromEntries(overDocuments),
    }),
    messages: [{ data: 'scene 12' }],
    invariants: {
      exported: ({ documents }) =>
        assert.match(String(documents['export']), /^scene 12: vegetation 0\.\d\d$/),
    },
  });
});

/** A saga has hundreds of fault cases. The gate samples some, and the full run has them all. */
const runs = byDepth(50, 3_000);

for (const dish of ['rice', 'soup']) {
  test(`the food order saga for ${dish} applies all of its steps or none`, async () => {
    // #region saga
    const step = (name: string): ParticipantStep<MemoryTransaction> => ({
      async do(body: { dish?: string }, { transaction }) {
        transaction.set(name, Number((await transaction.get(name)) ?? 0) + 1);
        return body.dish === 'soup' ? refused('SOLD_OUT') : done({ courier: 'courier-1' });
      },
      async undo(_body, { transaction }) {
        transaction.delete(name);
        return undone();
      },
    });
    await explore({
      stage: 'saga',
      handler: () => ({
        sagas: [foodOrder],
        steps: Object.fromEntries(foodOrder.plan.map(({ name }) => [name, step(name)])),
      }),
      messages: [
        foodOrder.start('order-1', { id: 'order-1', total: 1990, to: 'town', dish }, { topic: 'saga' }),
      ],
      invariants: {
        'all or nothing': ({ outcomes, documents }) =>
          assert.deepEqual(Object.values(documents), outcomes[0] === 'saga completed' ? [1, 1, 1, 1, 1] : []),
      },
      runs,
    });
    // #endregion
  });
}
