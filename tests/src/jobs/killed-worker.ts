/** A worker process that runs jobs until it is killed. kills.test.ts starts it, and it exits with its parent. */
import { flushCompileCache } from 'node:module';
import { setTimeout as pause } from 'node:timers/promises';
import pg from 'pg';
import type { JobStore } from '#shared/jobs/job-store.ts';
import { mongodbJobs } from '#shared/jobs/mongodb/index.ts';
import type { JobHandler } from '#shared/jobs/outcome.ts';
import { postgresJobs } from '#shared/jobs/postgres/index.ts';
import { worker } from '#shared/jobs/worker.ts';
import { silent } from '#shared/core/log.ts';
import { ack } from '#shared/core/outcome.ts';
import { poolOf } from './postgres-jobs.ts';

export type WorkingTask = Readonly<{ postgres: pg.PoolConfig } | { mongodb: string }>;

function work<Tx>(store: JobStore<Tx>, write: (tx: Tx, id: string) => Promise<unknown>): void {
  const effect: JobHandler<Tx> = async ({ id }, { transaction }) => {
    await pause(Math.random() * 600);
    await write(await transaction(), id);
    return ack();
  };
  worker(
    store,
    { r: { lease: '2s', runTimeout: '1m', retry: { min: '50ms', max: '500ms' }, handle: { effect } } },
    { concurrency: 5, poll: '100ms', log: silent, closeTimeout: '5s' },
  );
}

const task = JSON.parse(process.argv[2] ?? '') as WorkingTask;
const options = { rescueAfterStart: '3s', log: silent } as const;
process.once('disconnect', () => process.exit());
if ('postgres' in task) {
  const store = postgresJobs(poolOf(task.postgres), {
    ...options,
    listen: () => new pg.Client(task.postgres),
  });
  work(store, (tx, id) => tx.query('insert into public.effect (id) values ($1)', [id]));
} else {
  const { MongoClient } = await import('mongodb');
  const db = new MongoClient(task.mongodb).db();
  work(mongodbJobs(db, options), (session, id) => db.collection('effect').insertOne({ id }, { session }));
}
process.send?.('begun');
// Saves Node's compile cache now, so that later processes start faster. Node would otherwise save it on exit, which a
// killed process skips.
flushCompileCache();
