/** Migrates the previous release's outbox while the publishers of both releases write. It needs the Git history. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { Pool } from 'pg';
import { until } from 'pubsub-guarantees-emulator';
import type * as App from '#shared/app/index.ts';
import { silent } from '#shared/core/log.ts';
import type * as Outbox from '#shared/outbox/index.ts';
import type * as PostgresStore from '#shared/outbox/postgres/index.ts';
import { OUTBOX_VERSION } from '#shared/outbox/postgres/tables.ts';
import { startSuite } from '../app/suite.ts';
import { PREVIOUS } from '../support/release-table.ts';
import { checkOutRelease } from '../support/releases.ts';

const projectId = 'demo-project';
const WRITES_PER_PHASE = 3;

await startSuite(`stores: { postgres: {} }
subscribers:
  changes: { topic: changes, inOrder: true }
`);

async function partsOf(root: string) {
  const load = <Module>(file: string) => import(join(root, 'shared/src', file)) as Promise<Module>;
  return {
    ...(await load<typeof App>('app/index.ts')),
    ...(await load<typeof Outbox>('outbox/index.ts')),
    ...(await load<typeof PostgresStore>('outbox/postgres/index.ts')),
  };
}
type Parts = Awaited<ReturnType<typeof partsOf>>;
const released = await partsOf(checkOutRelease(PREVIOUS.commit, ['shared']));
const current = await partsOf(join(import.meta.dirname, '../../..'));

/** `stream` is the `sequenceKey` that the previous release gives the message. */
type Body = Readonly<{ stream: string }>;
type Write = (key: string, body: Body) => Promise<unknown>;

test(`the outbox of ${PREVIOUS.version} migrates under load, and no stream stops, repeats or restarts`, async (t) => {
  const url = new URL(process.env['DATABASE_URL'] ?? '');
  const admin = new Pool({ connectionString: url.href });
  await admin.query('create database released');
  await admin.query('create role writer');
  await admin.end();
  url.pathname = '/released';
  const owner = new Pool({ connectionString: url.href }).on('error', () => {});
  // The writers keep the grants of the previous release, because the migration below names no role.
  const pool = new Pool({ connectionString: url.href, options: '-c role=writer', max: 30 }).on(
    'error',
    () => {},
  );
  await released.migrateOutbox(owner, { grants: ['writer'] });

  const apps = [released, current].map(({ guarantees }) => guarantees({ postgres: pool, log: silent }));
  const subscriber = current.guarantees({ log: silent });
  t.after(async () => {
    await Promise.all([...apps, subscriber].map((app) => app.close()));
    await Promise.all([owner.end(), pool.end()]);
  });
  const [oldApp, newApp] = apps.map(
    (app): Write =>
      (sequenceKey, body) =>
        app.transaction((transaction) => app.publish('changes', body, { transaction, sequenceKey })),
  ) as [Write, Write];
  const lowLevel = ({ outbox, postgresOutbox, inTransaction }: Parts): Write => {
    const box = outbox(postgresOutbox(pool, { projectId }));
    return (sequenceKey, body) => {
      const message = { topic: 'changes', data: Buffer.from(JSON.stringify(body)), attributes: {} };
      return inTransaction(pool, (tx) => box.send(tx, message, { sequenceKey }));
    };
  };
  const sql: Write = (key, body) =>
    pool.query(`select outbox.outbox_send('changes', $1::json, sequence_key => $2)`, [body, key]);
  const insert: Write = (key, body) =>
    pool.query(`insert into outbox.outbox values (default, 'changes', $1, 'Changed', $2)`, [key, body]);

  const writers: readonly (readonly [Write, key: string, stream: string])[] = [
    ...[oldApp, newApp, insert].map((write) => [write, 'a', 'changes:a'] as const),
    [sql, 'changes:a', 'changes:a'],
    ...[sql, lowLevel(released), lowLevel(current)].map((write) => [write, 'b', 'b'] as const),
  ];
  const committed = new Map<string, number>();
  async function commit(write: Write, key: string, stream: string): Promise<void> {
    await write(key, { stream });
    committed.set(stream, (committed.get(stream) ?? 0) + 1);
  }
  const handled = new Map<string, string[]>();
  const epochs = new Set<string | undefined>();
  subscriber.subscribe('changes', (message) => {
    const { stream } = message.json<Body>();
    const { sequenceKey, sequence, sequenceEpoch } = message.attributes;
    handled.set(stream, [...(handled.get(stream) ?? []), `${sequenceKey} ${sequence}`]);
    epochs.add(sequenceEpoch);
  });

  const { promise: isRunning, resolve: startMigration } = Promise.withResolvers<void>();
  let [runningWriters, isMigrated] = [0, false];
  await Promise.all([
    isRunning.then(() => current.migrateOutbox(owner)).finally(() => (isMigrated = true)),
    ...writers.map(async (writer) => {
      for (let count = 0; count < WRITES_PER_PHASE; count += 1) await commit(...writer);
      if ((runningWriters += 1) === writers.length) startMigration();
      for (let count = 0; count < WRITES_PER_PHASE; count += isMigrated ? 1 : 0) await commit(...writer);
    }),
  ]);
  await released.migrateOutbox(owner);
  const { rows } = await owner.query('select max(v) from outbox.outbox_version');
  assert.deepEqual(rows, [{ max: OUTBOX_VERSION }]);

  // Keys that start after the migration have one stream, whoever writes first.
  for (const write of [oldApp, sql, newApp]) await commit(write, 'd', 'changes:d');
  for (const write of [sql, newApp, lowLevel(released)]) await commit(write, 'e', 'e');

  const isHandled = () =>
    [...committed].every(([stream, count]) => (handled.get(stream)?.length ?? 0) >= count);
  await until(isHandled, () => JSON.stringify([...committed, ...handled]));
  for (const [stream, count] of committed)
    assert.deepEqual(
      handled.get(stream),
      Array.from({ length: count }, (_, index) => `${stream} ${index + 1}`),
    );
  assert.equal(epochs.size, committed.size);
});
