import connect from 'knex';
import { fromKnex } from 'pubsub-guarantees/orm';
import { defineClient } from '../client.ts';

/** A common hook, after which `raw` returns no `rows` property. */
const postProcessResponse = (result?: { rows?: unknown }) => result?.rows ?? result;
const knex = connect({ client: 'pg', connection: process.env.DATABASE_URL, postProcessResponse });

export const client = defineClient({
  root: knex,
  transaction: (run) => knex.transaction((tx) => run(fromKnex(tx))),
  transact: (work) => knex.transaction(work),
  adapt: (tx) => fromKnex(tx),
  execute: (tx, text) => tx.raw(text),
  nest: (tx, work) => tx.transaction(work),
  insert: (tx, id) => tx('orders').insert({ id }),
  close: () => knex.destroy(),
});
