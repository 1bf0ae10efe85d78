/** The databases for kills.test.ts, with queries that read their final state without using the store. */
import assert from 'node:assert/strict';
import { MongoClient } from 'mongodb';
import type { Enqueued, NewJob } from '#shared/jobs/job.ts';
import type { JobStore } from '#shared/jobs/job-store.ts';
import { migrateMongodbJobs, mongodbJobs } from '#shared/jobs/mongodb/index.ts';
import { collectionsOf } from '#shared/jobs/mongodb/documents.ts';
import { inTransaction, migrate, postgresJobs } from '#shared/jobs/postgres/index.ts';
import { silent } from '#shared/core/log.ts';
import { hasMongod, NO_MONGOD, startMongodb } from '../support/mongodb-server.ts';
import { postgresBinaries, startPostgres } from '../support/postgres-server.ts';
import { fullOnly } from '#shared/fixtures/depth.ts';
import type { WorkingTask } from './killed-worker.ts';
import { poolOf } from './postgres-jobs.ts';

type KilledDatabase = Readonly<{
  task: WorkingTask;
  server: Readonly<{ kill(): Promise<void>; restart(): Promise<void> }>;
  store: Pick<JobStore<unknown>, 'look' | 'dead' | 'relaunch'>;
  /** Enqueues the job in an application transaction. */
  enqueue(job: NewJob): Promise<readonly Enqueued[]>;
  /** Counts the jobs that are unfinished or dead, in a single query. */
  open(): Promise<number>;
  /** `ends` has one entry for each logged completion, and `effects` has one for each effect. */
  ends(): Promise<readonly Readonly<{ id: string; attempts: number }>[]>;
  effects(): Promise<readonly Readonly<{ id: string }>[]>;
  close(): Promise<void>;
}>;

const [binaries] = postgresBinaries();

export const DATABASES = [
  { name: 'Postgres', skip: binaries === undefined && 'no postgres on this machine', open: postgres },
  { name: 'MongoDB', skip: !hasMongod() && NO_MONGOD, open: () => mongodb(1) },
  {
    name: 'the primary of three MongoDB servers',
    skip: fullOnly.skip || (!hasMongod() && NO_MONGOD),
    open: () => mongodb(3),
  },
] as const;

async function postgres(): Promise<KilledDatabase> {
  assert.ok(binaries !== undefined);
  const server = await startPostgres(binaries);
  const pool = poolOf(server.config);
  await migrate(pool);
  await pool.query('create table public.effect (id bigint not null)');
  const store = postgresJobs(pool, { log: silent });
  return {
    task: { postgres: server.config },
    server,
    store,
    enqueue: (job) => inTransaction(pool, (tx) => store.write(tx, [job])),
    open: async () =>
      (await pool.query('select from jobs.job union all select from jobs.job_dead')).rows.length,
    ends: async () => (await pool.query(`select id, attempts from jobs.job_log where outcome = 'done'`)).rows,
    effects: async () => (await pool.query('select id from public.effect')).rows,
    close: () => pool.end().then(server.close),
  };
}

async function mongodb(members: number): Promise<KilledDatabase> {
  // Shortens MongoDB's transaction limit from its default of one minute. A killed worker's transaction keeps its job
  // locked until the server aborts it.
  const server = await startMongodb(['--setParameter=transactionLifetimeLimitSeconds=10'], members);
  const db = new MongoClient(server.url).db();
  await migrateMongodbJobs(db);
  const effect = await db.createCollection<{ id: string }>('effect');
  const store = mongodbJobs(db, { log: silent });
  const { jobs } = collectionsOf(db, 'jobs');
  return {
    task: { mongodb: server.url },
    server,
    store,
    enqueue: (job) =>
      db.client.withSession((session) => session.withTransaction(() => store.write(session, [job]))),
    open: () => jobs.countDocuments({ state: { $ne: 'done' } }, { hint: { _id: 1 } }),
    ends: async () =>
      (await jobs.find().toArray()).flatMap(({ _id, attempts, ends }) =>
        ends.filter(({ outcome }) => outcome === 'done').map(() => ({ id: String(_id), attempts })),
      ),
    effects: () => effect.find().toArray(),
    close: () => db.client.close().then(server.close),
  };
}
