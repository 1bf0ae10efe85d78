/**
 * The handler with Drizzle, over the transaction of the inbox. It is made for each delivery, and costs nothing until it is
 * used. Its own `transaction()` is a savepoint in there.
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

/** Drizzle asks for a client of `pg` and uses its `query` alone, which the transaction passes on. */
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
  // What it takes back by itself is not in the inbox's commit either.
  await db
    .transaction(async (inner) => {
      await inner.insert(entries).values({ account, amount: 1_000_000 });
      inner.rollback();
    })
    .catch(() => {});
  return ack('handled', [outgoing(RECEIPTS, { data: `received: ${amount} EUR` })]);
};
