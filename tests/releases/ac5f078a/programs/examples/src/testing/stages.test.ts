/** One exploration for each stage, over the handlers of the examples where they run in memory. docs/testing.md quotes them. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ack, outgoing } from 'pubsub-guarantees';
import { complete, type JobHandler, type MemoryJobTransaction } from 'pubsub-guarantees/jobs';
import type { PostgresTransaction } from 'pubsub-guarantees/jobs/postgres';
import { done, type ParticipantStep, refused, undone } from 'pubsub-guarantees/sagas';
import { effect, explore, type MemoryTransaction } from 'pubsub-guarantees/testing';
import { type Card, charge, keyOf, type Reminders, remind, ship, type Tracking } from '../handlers.ts';
import { roles } from '../jobs/roles.ts';
import { foodOrder } from '../sagas/food-order.ts';

test('pull', async () => {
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

test('once: the example', async () => {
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

test('inbox', async () => {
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

test('in order: the example', async () => {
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

test('later: the example', async () => {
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

test('pipeline: a reminder that is moved, as in the example of schedules', async () => {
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

test('outbox', async () => {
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

test('jobs', async () => {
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

/** The five statements of the example over documents: a table is the list of the values that were inserted. */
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

test('jobs: the example, a chain of three roles', async () => {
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

/** A saga has hundreds of cases: `npm test` draws some, and `npm run test:deep` plays all. */
const runs = Number(process.env['TEST_SCHEDULES'] ?? 50);

for (const dish of ['rice', 'soup']) {
  test(`saga: the food order of ${dish}`, async () => {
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
