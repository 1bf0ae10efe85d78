/** The payment handler, using plain `pg`. The inbox's transaction has the same `query` method as a client. */
import { ack, outgoing } from 'pubsub-guarantees';
import type { InboxHandler } from 'pubsub-guarantees/dedup';
import type { PostgresTransaction } from 'pubsub-guarantees/dedup/postgres-inbox';
import { paymentIn, RECEIPTS } from './payments.ts';

export const book: InboxHandler<PostgresTransaction> = async (message, { transaction }) => {
  const { account, amount } = paymentIn(message);
  await transaction.query(
    `insert into account (id, balance) values ($1, $2)
      on conflict (id) do update set balance = account.balance + excluded.balance`,
    [account, amount],
  );
  await transaction.query('insert into entry (account, amount) values ($1, $2)', [account, amount]);
  return ack('handled', [outgoing(RECEIPTS, { data: `received: ${amount} EUR` })]);
};
