/**
 * The outboxes for kill tests. An order and its message are written in one transaction of the task's store. Only that
 * store's client is loaded, because every kill needs a process start.
 */
import type pg from 'pg';
import type { OutboxStore } from '#shared/outbox/outbox-store.ts';
import { outbox } from '#shared/outbox/outbox.ts';
import type { Relay } from '#shared/outbox/relay.ts';
import type { OutgoingMessage } from '#shared/core/message.ts';

export type StoreOfTask =
  | Readonly<{ kind: 'firestore'; address: string }>
  | Readonly<{ kind: 'postgres'; config: pg.PoolConfig }>;

export type Orders = Readonly<{
  store: OutboxStore<never>;
  /** Returns a function that commits an order with its message and resolves to its `afterCommit` callback. */
  committing(
    relayed: Relay,
  ): (order: string, message: OutgoingMessage, sequenceKey: string) => Promise<() => Promise<void>>;
  /** Returns the IDs of all committed orders. */
  all(): Promise<readonly string[]>;
  close(): Promise<void>;
}>;

const PROJECT = 'demo-project';

/** Creates the tables if `isNew` is true. */
export function ordersOf(store: StoreOfTask, isNew = false): Promise<Orders> {
  return store.kind === 'firestore' ? inFirestore(store.address) : inPostgres(store.config, isNew);
}

async function inFirestore(address: string): Promise<Orders> {
  const [{ Firestore }, { firestoreOutbox }] = await Promise.all([
    import('@google-cloud/firestore'),
    import('#shared/outbox/firestore/index.ts'),
  ]);
  const [host = '', port] = address.split(':');
  const firestore = new Firestore({ projectId: PROJECT, host, port: Number(port), ssl: false });
  const store = firestoreOutbox(firestore);
  const orders = firestore.collection('orders');
  return {
    store,
    committing(relayed) {
      const box = outbox(store, { relay: relayed });
      return async (order, message, sequenceKey) => {
        const added = await firestore.runTransaction(async (transaction) => {
          const slot = await box.reserve(transaction, { sequenceKey });
          if (!slot.isRepeat) transaction.create(orders.doc(order), { sequenceKey });
          return slot.add(message);
        });
        return () => added.afterCommit();
      };
    },
    all: async () => (await orders.get()).docs.map(({ id }) => id),
    close: () => firestore.terminate(),
  };
}

async function inPostgres(config: pg.PoolConfig, isNew: boolean): Promise<Orders> {
  const [{ poolOf }, { inTransaction, migrateOutbox, postgresOutbox }] = await Promise.all([
    import('../jobs/postgres-jobs.ts'),
    import('#shared/outbox/postgres/index.ts'),
  ]);
  const pool = poolOf(config);
  if (isNew) {
    await migrateOutbox(pool);
    await pool.query('create table public.orders (id text primary key, sequence_key text not null)');
  }
  const store = postgresOutbox(pool, { projectId: PROJECT });
  return {
    store,
    committing(relayed) {
      const box = outbox(store, { relay: relayed });
      return async (order, message, sequenceKey) => {
        const added = await inTransaction(pool, async (tx) => {
          const slot = await box.reserve(tx, { sequenceKey });
          await tx.query('insert into public.orders values ($1, $2)', [order, sequenceKey]);
          return slot.add(message);
        });
        return () => added.afterCommit();
      };
    },
    async all() {
      const { rows } = await pool.query<{ id: string }>('select id from public.orders');
      return rows.map(({ id }) => id);
    },
    close: () => pool.end(),
  };
}
