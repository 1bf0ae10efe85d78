import { sql } from 'drizzle-orm';
import { fromDrizzle } from 'pubsub-guarantees/orm';
import { db, orders } from '../../src/drizzle.ts';
import { defineClient } from '../client.ts';

export const client = defineClient({
  root: db,
  transaction: (run) => db.transaction((tx) => run(fromDrizzle(tx, sql))),
  transact: (work) => db.transaction(work),
  adapt: (tx) => fromDrizzle(tx, sql),
  execute: (tx, text) => tx.execute(text),
  insert: (tx, id) => tx.insert(orders).values({ id }),
});
