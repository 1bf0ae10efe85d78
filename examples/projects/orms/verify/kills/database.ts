/** The database of a kill run: `firestore`, or Postgres through one of the clients. It has one table of IDs. */
import { type App, guarantees } from 'pubsub-guarantees/app';
import { loadClient } from '../client.ts';
import { createApp } from '../create-app.ts';
import { column } from '../helpers.ts';
import { pool, TABLES } from '../pool.ts';

export type Database = Readonly<{
  createApp(): App<unknown>;
  createTables(): Promise<unknown>;
  /** The transaction fails if the ID exists. */
  insert(transaction: unknown, id: string): unknown;
  ids(): Promise<string[]>;
  hasUnsentMessages(): Promise<boolean>;
}>;

export const openDatabase = (name: string): Promise<Database> =>
  name === 'firestore' ? openFirestore() : openPostgres(name);

async function openFirestore(): Promise<Database> {
  const { Firestore } = await import('@google-cloud/firestore');
  // Desk looks for the inbox's records in the config file's database.
  const firestore = new Firestore({ databaseId: 'pubsub-guarantees' });
  const table = firestore.collection('orders');
  const unsent = firestore
    .collection('pubsub-guarantees-outbox-rows')
    .where('state', '==', 'pending')
    .limit(1);
  return {
    createApp: () => guarantees({ firestore }) as App<unknown>,
    createTables: async () => {},
    insert: (transaction: FirebaseFirestore.Transaction, id) => transaction.create(table.doc(id), {}),
    ids: async () => (await table.get()).docs.map(({ id }) => id),
    hasUnsentMessages: async () => !(await unsent.get()).empty,
  };
}

async function openPostgres(name: string): Promise<Database> {
  const client = await loadClient(name);
  return {
    createApp: () => createApp(client),
    createTables: () => pool.query(TABLES),
    insert: client.insert,
    ids: () => column('select id from orders'),
    hasUnsentMessages: async () =>
      (await column('select id from outbox.outbox_row where state = 0')).length > 0,
  };
}
