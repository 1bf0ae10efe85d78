import { fromTypeOrm } from 'pubsub-guarantees/orm';
import { DataSource, EntitySchema } from 'typeorm';
import { defineClient } from '../client.ts';

const Order = new EntitySchema<{ id: string }>({
  name: 'orders',
  columns: { id: { type: 'text', primary: true } },
});
const source = new DataSource({ type: 'postgres', url: process.env.DATABASE_URL, entities: [Order] });
await source.initialize();

export const client = defineClient({
  root: source.manager,
  transaction: (run) => source.transaction((manager) => run(fromTypeOrm(manager))),
  transact: (work) => source.transaction(work),
  adapt: (manager) => fromTypeOrm(manager),
  execute: (tx, text) => tx.query(text),
  nest: (tx, work) => tx.transaction(work),
  insert: (manager, id) => manager.insert(Order, { id }),
  close: () => source.destroy(),
});
