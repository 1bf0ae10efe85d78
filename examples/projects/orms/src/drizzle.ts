// #region send
import { eq, sql } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/node-postgres';
import { integer, pgTable, text } from 'drizzle-orm/pg-core';
import { ack, outgoing } from 'pubsub-guarantees';
import { inbox } from 'pubsub-guarantees/dedup';
import { postgresInbox } from 'pubsub-guarantees/dedup/postgres-inbox';
import { fromDrizzle, guardPool } from 'pubsub-guarantees/orm';
import { box, pool, publisher, queue, rows } from './shop.ts';

export const orders = pgTable('orders', { id: text().primaryKey(), payments: integer().default(0) });
export const db = drizzle(guardPool(pool));

export async function placeOrder(id: string) {
  const added = await db.transaction(async (tx) => {
    await tx.insert(orders).values({ id });
    await queue.enqueue(fromDrizzle(tx, sql), [{ role: 'mail', kind: 'confirm', payload: id }]);
    return box.send(fromDrizzle(tx, sql), outgoing('orders', { data: id }), { sequenceKey: id });
  });
  await added.afterCommit();
}
// #endregion

// #region inbox
const store = postgresInbox(pool, {
  outbox: rows,
  transaction: (run) => db.transaction((tx) => run(fromDrizzle(tx, sql))),
});

export const recordPayment = inbox(store, { publisher })(async (message, { transaction }) => {
  const payments = sql`${orders.payments} + 1`;
  await transaction.update(orders).set({ payments }).where(eq(orders.id, message.data.toString()));
  return ack();
});
// #endregion
