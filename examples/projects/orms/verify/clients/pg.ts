import { inTransaction, type PostgresTransaction } from 'pubsub-guarantees/outbox/postgres';
import type { AppClient } from '../client.ts';
import { pool } from '../pool.ts';

export const client: AppClient<PostgresTransaction> = {
  root: pool,
  transact: (work) => inTransaction(pool, work),
  execute: (tx, text) => tx.query(text),
  insert: (tx, id) => tx.query('insert into orders (id) values ($1)', [id]),
};
