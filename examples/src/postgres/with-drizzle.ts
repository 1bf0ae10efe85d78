/**
 * The payment handler, using Drizzle on the inbox's transaction. Each delivery creates a Drizzle instance, which costs
 * nothing until it is used. Drizzle's `transaction()` becomes a savepoint.
 */
import { sql } from 'drizzle-orm';
import { drizzle, type NodePgClient } from 'drizzle-orm/node-postgres';
import { integer, pgTable, text } from 'drizzle-orm/pg-core';
import { ack, outgoing } from 'pubsub-guarantees';
import type { InboxHandler } from 'pubsub-guarantees/dedup';
import type { PostgresTransaction } from 'pubsub-guarantees/dedup/postgres-inbox';
import { paymentIn, RECEIPTS } from './payments.ts';

const accounts = pgTable('account', { id: text().primaryKey(), balance: integer().notNull() });
const entries = pgTable('entry', { account: text().notNull(), amount: integer().notNull() });

/** Drizzle expects a `pg` client but calls only `query`, which the transaction provides. */
const over = (transaction: PostgresTransaction) => drizzle(transaction as unknown as NodePgClient);

export const book: InboxHandler<PostgresTransaction> = async (message, { transaction }) => {
  const { account, amount } = paymentIn(message);
  const db = over(transaction);
  await db
    .insert(accounts)
    .values({ id: account, balance: amount })
    .onConflictDoUpdate({
      target: accounts.id,
      set: { balance: sql`${accounts.balance} + excluded.balance` },
    });
  await db.transaction(async (inner) => {
    await inner.insert(entries).values({ account, amount });
  });
  // The writes of a nested transaction that rolls back are not part of the inbox's commit.
  await db
    .transaction(async (inner) => {
      await inner.insert(entries).values({ account, amount: 1_000_000 });
      inner.rollback();
    })
    .catch(() => {});
  return ack('handled', [outgoing(RECEIPTS, { data: `received: ${amount} EUR` })]);
};
