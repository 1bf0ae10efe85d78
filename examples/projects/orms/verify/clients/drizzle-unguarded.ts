import { sql } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/node-postgres';
import { fromDrizzle } from 'pubsub-guarantees/orm';
import { defineClient } from '../client.ts';
import { pool } from '../pool.ts';
import { orders } from './drizzle.ts';

/** Without `guardPool`, Drizzle sends late statements to the pooled connection. */
const db = drizzle(pool);

export const client = defineClient({
  root: db,
  transaction: (run) => db.transaction((tx) => run(fromDrizzle(tx, sql))),
  transact: (work) => db.transaction(work),
  adapt: (tx) => fromDrizzle(tx, sql),
  execute: (tx, text) => tx.execute(text),
  nest: (tx, work) => tx.transaction(work),
  insert: (tx, id) => tx.insert(orders).values({ id }),
});
