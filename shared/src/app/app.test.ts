/** `tsc -b` checks this file: each marked line must fail to compile, and every other line must compile. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Transaction } from '@google-cloud/firestore';
import { Hono } from 'hono';
import { Redis } from 'ioredis';
import { Pool } from 'pg';
import { z } from 'zod';
import { fromPrisma } from '../orm/adapters.ts';
import { type AppHandler, guarantees, type GuaranteesOptions } from './index.ts';

type OrmTransaction = {
  $queryRawUnsafe(text: string): Promise<unknown>;
  order: { count(): Promise<number> };
};
declare const orm: { $transaction<Result>(work: (tx: OrmTransaction) => Promise<Result>): Promise<Result> };

export async function useTypes(options: GuaranteesOptions, handler: AppHandler): Promise<void> {
  const Order = z.object({ id: z.string(), cents: z.number().default(0) });
  const postgres = new Pool();
  const app = guarantees({
    postgres,
    transaction: (run) => orm.$transaction((tx) => run(fromPrisma(tx))),
    redis: new Redis(),
    schemas: { orders: Order, receipt: z.string() },
  });
  await app.transaction(async (transaction) => {
    await transaction.order.count();
    await app.publish('orders', { id: 'a' }, { transaction, sequenceKey: 'a' });
    await app.publish('orders', undefined, { transaction, scheduleKey: 'a', cancel: true });
    await app.enqueue('receipt', 'a', { transaction });
  });
  app.subscribe('a', ({ body }, { transaction }) => [body.cents.toFixed(), transaction.order], {
    topic: 'orders',
  });
  app.subscribe('a', (messages) => messages[0]?.body.cents.toFixed(), {
    topic: 'orders',
    batch: { maxMessages: 2, maxWait: '1s' },
  });
  // The result type of `json()` is inferred from the parameter, which must not include a cancellation's `undefined`.
  new Hono().post('/', async (context) =>
    context.text(await app.publish('orders', await context.req.json())),
  );
  app.job('receipt', ({ body }) => body.length);
  app.job('nightly', ({ body }) => body satisfies null, { cron: '@daily' });

  // @ts-expect-error A wrong body.
  await app.publish('orders', { id: 1 });
  // @ts-expect-error A wrong topic.
  await app.publish('order', { id: 'a' });
  // @ts-expect-error Only a cancellation has no body.
  await app.publish('orders', undefined, { scheduleKey: 'a' });
  // @ts-expect-error A pool is not a transaction.
  await app.publish('orders', { id: 'a' }, { transaction: postgres });
  // @ts-expect-error A wrong topic.
  app.subscribe('a', () => {}, { topic: 'order' });
  // @ts-expect-error A field that the topic does not have.
  app.subscribe('a', ({ body }) => body.total, { topic: 'orders' });
  // @ts-expect-error A wrong job name.
  await app.enqueue('receipts', 'a');
  // @ts-expect-error A wrong job name.
  app.job('receipts', () => {});
  // @ts-expect-error A wrong job body.
  await app.enqueue('receipt', 7);
  // @ts-expect-error A job has no transaction.
  app.job('receipt', (_job, { transaction }) => transaction);

  await guarantees({ postgres }).transaction((transaction) => transaction.query('select 1'));
  const plain = guarantees(options);
  await plain.transaction((transaction) => transaction satisfies Transaction);
  await plain.publish('anything', 7);
  plain.subscribe('a', handler);
}

test('the option transaction is rejected without postgres', () => {
  const options = { projectId: 'shop', transaction: () => {} };
  assert.throws(() => guarantees(options), /postgres is not set/);
});

test('schemas rejects a value that is not a Standard Schema, and names it', () => {
  // @ts-expect-error Not a schema.
  assert.throws(() => guarantees({ projectId: 'shop', schemas: { orders: {} } }), /schemas\.orders is/);
});
