/**
 * The payment handler, using Kysely on the inbox's transaction. Each delivery creates a dialect whose pool has only
 * that connection. Kysely's `transaction()` becomes a savepoint.
 */
import { type Generated, Kysely, PostgresDialect, type PostgresPool, sql } from 'kysely';
import { ack, outgoing } from 'pubsub-guarantees';
import type { InboxHandler } from 'pubsub-guarantees/dedup';
import type { PostgresTransaction } from 'pubsub-guarantees/dedup/postgres-inbox';
import { paymentIn, RECEIPTS } from './payments.ts';

type Tables = Readonly<{
  account: Readonly<{ id: string; balance: number }>;
  entry: Readonly<{ id: Generated<number>; account: string; amount: number }>;
}>;

/** The inbox owns the connection, so `release` and `end` do nothing. */
function over(transaction: PostgresTransaction): Kysely<Tables> {
  const client = { query: transaction.query, release: () => {} };
  const pool = { connect: async () => client, end: async () => {} };
  return new Kysely<Tables>({ dialect: new PostgresDialect({ pool: pool as unknown as PostgresPool }) });
}

export const book: InboxHandler<PostgresTransaction> = async (message, { transaction }) => {
  const { account, amount } = paymentIn(message);
  const db = over(transaction);
  await db
    .insertInto('account')
    .values({ id: account, balance: amount })
    .onConflict((conflict) =>
      conflict.column('id').doUpdateSet({ balance: sql`account.balance + excluded.balance` }),
    )
    .execute();
  await db.transaction().execute(async (inner) => {
    await inner.insertInto('entry').values({ account, amount }).execute();
  });
  // The writes of a nested transaction that rolls back are not part of the inbox's commit.
  await db
    .transaction()
    .execute(async (inner) => {
      await inner.insertInto('entry').values({ account, amount: 1_000_000 }).execute();
      throw new Error('taken back');
    })
    .catch(() => {});
  return ack('handled', [outgoing(RECEIPTS, { data: `received: ${amount} EUR` })]);
};
