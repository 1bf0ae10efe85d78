import { sql } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/node-postgres';
import { pgTable, text } from 'drizzle-orm/pg-core';
import { fromDrizzle, guardPool } from 'pubsub-guarantees/orm';
import { defineClient } from '../client.ts';
import { pool } from '../pool.ts';

export const orders = pgTable('orders', { id: text().primaryKey() });
const db = drizzle(guardPool(pool));

export const client = defineClient({
  root: db,
  transaction: (run) => db.transaction((tx) => run(fromDrizzle(tx, sql))),
  transact: (work) => db.transaction(work),
  adapt: (tx) => fromDrizzle(tx, sql),
  execute: (tx, text) => tx.execute(text),
  nest: (tx, work) => tx.transaction(work),
  insert: (tx, id) => tx.insert(orders).values({ id }),
});
