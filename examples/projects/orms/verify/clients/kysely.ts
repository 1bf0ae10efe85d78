import { CamelCasePlugin, Kysely, ParseJSONResultsPlugin, PostgresDialect, sql } from 'kysely';
import { fromKysely } from 'pubsub-guarantees/orm';
import { defineClient } from '../client.ts';
import { pool } from '../pool.ts';

const dialect = new PostgresDialect({ pool });
const db = new Kysely<{ orders: { id: string } }>({
  dialect,
  plugins: [new CamelCasePlugin(), new ParseJSONResultsPlugin()],
});

export const client = defineClient({
  root: db,
  transaction: (run) => db.transaction().execute((tx) => run(fromKysely(tx))),
  transact: (work) => db.transaction().execute(work),
  adapt: (tx) => fromKysely(tx),
  execute: (tx, text) => sql.raw(text).execute(tx),
  insert: (tx, id) => tx.insertInto('orders').values({ id }).execute(),
});
