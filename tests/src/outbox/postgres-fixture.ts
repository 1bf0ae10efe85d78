/** A new database with an outbox, for the tests of the relay command and of log tailing. */
import { randomUUID } from 'node:crypto';
import type { TestContext } from 'node:test';
import { outbox } from '#shared/outbox/outbox.ts';
import {
  inTransaction,
  migrateOutbox,
  type PostgresOutbox,
  postgresOutbox,
} from '#shared/outbox/postgres/index.ts';
import { poolOf } from '../jobs/postgres-jobs.ts';
import type { RunningPostgres } from '../support/postgres-server.ts';

export async function openOutbox(t: TestContext, server: RunningPostgres, schema = 'outbox') {
  const database = `test_${randomUUID().slice(0, 8)}`;
  const admin = poolOf(server.config);
  await admin.query(`create database ${database}`);
  await admin.end();
  const config = { ...server.config, database };
  const pool = poolOf(config);
  t.after(() => pool.end());
  await migrateOutbox(pool, { schema });
  const store: PostgresOutbox = postgresOutbox(pool, { projectId: 'shop', schema });
  return {
    config,
    url: `postgresql://${config.user}@${config.host}:${config.port}/${database}`,
    pool,
    store,
    createPublication: () =>
      pool.query(
        `create publication "${schema}_tail" for table "${schema}".outbox_row with (publish = 'insert')`,
      ),
    slots: async () =>
      (await pool.query('select temporary from pg_replication_slots where database = current_database()'))
        .rows,
    write: (text: string, sequenceKey?: string) =>
      inTransaction(pool, async (tx) => {
        const slot = await outbox(store).reserve(tx, sequenceKey === undefined ? {} : { sequenceKey });
        slot.add({ topic: 'orders', data: Buffer.from(text), attributes: {} });
        await store.written(tx);
      }),
  };
}
