import postgres from 'postgres';
import { fromPostgresJs } from 'pubsub-guarantees/orm';
import { defineClient } from '../client.ts';

const sql = postgres(process.env.DATABASE_URL ?? '', { transform: postgres.pascal });

export const client = defineClient({
  root: sql,
  transaction: (run) => sql.begin((tx) => run(fromPostgresJs(tx))),
  transact: async (work) => (await sql.begin(async (tx) => ({ result: await work(tx) }))).result,
  adapt: (tx) => fromPostgresJs(tx),
  execute: (tx, text) => tx.unsafe(text),
  nest: (tx, work) => tx.savepoint(work),
  insert: (tx, id) => tx`insert into orders (id) values (${id})`,
  close: () => sql.end(),
});
