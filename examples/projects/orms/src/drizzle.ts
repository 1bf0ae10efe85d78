import { sql } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/node-postgres';
import { pgTable, text } from 'drizzle-orm/pg-core';
import { Pool } from 'pg';
import { guarantees } from 'pubsub-guarantees/app';
import { fromDrizzle, guardPool } from 'pubsub-guarantees/orm';

const orders = pgTable('orders', { id: text().primaryKey() });
const invoices = pgTable('invoices', { orderId: text('order_id') });

export const pool = new Pool({ connectionString: process.env.DATABASE_URL });
const db = drizzle(guardPool(pool));

export const app = guarantees({
  postgres: pool,
  transaction: (run) => db.transaction((tx) => run(fromDrizzle(tx, sql))),
});

export const placeOrder = (id: string) =>
  app.transaction(async (transaction) => {
    await transaction.insert(orders).values({ id });
    await app.publish('orders', id, { transaction });
    await app.enqueue('confirm', id, { transaction });
  });

app.subscribe('billing', async (message, { transaction }) => {
  await transaction.insert(invoices).values({ orderId: message.json<string>() });
});
