import connect from 'knex';
import { fromKnex } from 'pubsub-guarantees/orm';
import { defineClient } from '../client.ts';

const knex = connect({ client: 'pg', connection: process.env.DATABASE_URL });

export const client = defineClient({
  root: knex,
  transaction: (run) => knex.transaction((tx) => run(fromKnex(tx))),
  transact: (work) => knex.transaction(work),
  adapt: (tx) => fromKnex(tx),
  insert: (tx, id) => tx('orders').insert({ id }),
  close: () => knex.destroy(),
});
