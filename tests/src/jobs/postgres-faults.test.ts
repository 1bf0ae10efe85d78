/**
 * Tests jobs in a real Postgres with unresponsive connections, paused processes, locks held by other sessions and a
 * failover.
 */
import assert from 'node:assert/strict';
import { fork } from 'node:child_process';
import { after, before, describe, test } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import type pg from 'pg';
import { until } from 'pubsub-guarantees-emulator';
import { NOTHING } from '#shared/contracts/jobs/kit.ts';
import { complete, type JobHandler } from '#shared/jobs/outcome.ts';
import { migrate, postgresJobs, type PostgresTransaction } from '#shared/jobs/postgres/index.ts';
import { jobGrantStatements } from '#shared/jobs/postgres/tables.ts';
import { worker } from '#shared/jobs/worker.ts';
import { silent } from '#shared/core/log.ts';
import { ack } from '#shared/core/outcome.ts';
import { type Closable, startPostgresPair } from '../chaos/postgres-pair.ts';
import { readRecording } from '../compatibility/stored/format-2/recordings.ts';
import { end, heard } from '../support/child-processes.ts';
import { postgresBinaries, type RunningPostgres, startPostgres } from '../support/postgres-server.ts';
import { startProxy } from '../support/proxy.ts';
import { poolOf } from './postgres-jobs.ts';

/** Recovery takes about one lease. This limit allows for a busy machine and is far below the `runTimeout` of 1 hour. */
const RECOVERY = { timeout: 90_000 };
const EFFECT_TABLE = 'create table public.effect (id text primary key)';

/**
 * Substrings that identify each SQL statement that a worker sends for a transactional job that enqueues another job.
 */
const STATEMENTS = [
  'job_version',
  'exchange_jobs',
  "current_setting('statement_timeout')",
  'isolation level',
  'pg_backend_pid()::text',
  'into public.effect',
  '/* heartbeat */',
  'enqueue_jobs',
  'settle_jobs',
  'commit\0',
  'due as materialized',
  'pg_walfile_name',
];

const writeEffect: JobHandler<PostgresTransaction> = async ({ id }, { transaction }) => {
  await (await transaction()).query('insert into public.effect values ($1)', [id]);
  return ack();
};

function startWorker(pool: pg.Pool, role: string, effect: JobHandler<PostgresTransaction>) {
  const store = postgresJobs(pool, { callTimeout: '2s', rescueAfterStart: '2s', log: silent });
  const handle = { effect, next: async () => ack() };
  return worker(
    store,
    { [role]: { lease: '4s', runTimeout: '1h', retry: { min: '50ms', max: '200ms' }, handle } },
    { concurrency: 2, poll: '500ms', log: silent, drainOnSigterm: false },
  );
}

const claimOf = (role: string, leaseMs: number) => ({
  roles: [{ role, leaseMs }],
  limit: 10,
  suspect: true,
  ageingMs: 0,
});
const countRows = async (pool: pg.Pool, from: string, ...values: unknown[]): Promise<number> =>
  (await pool.query(`select from ${from}`, values)).rows.length;
const untilNone = (pool: pg.Pool, from: string, ...values: unknown[]) =>
  until(async () => (await countRows(pool, from, ...values)) === 0, `no row in ${from}`, 200);

const [binaries] = postgresBinaries();

describe('jobs in Postgres complete despite hung connections, paused workers and a failover', {
  skip: binaries === undefined && 'no postgres on this machine',
}, () => {
  let server: RunningPostgres;
  let pool: pg.Pool;
  before(async () => {
    server = await startPostgres(binaries!);
    pool = poolOf(server.config);
    await migrate(pool);
    await pool.query(EFFECT_TABLE);
  });
  after(async () => {
    await pool.end();
    await server.close();
  });
  const submit = (role: string, count: number) =>
    postgresJobs(pool).submit(Array.from({ length: count }, () => ({ role, kind: 'effect', payload: 0 })));
  /**
   * Asserts that each of the role's jobs completes exactly once. A second commit of a job would violate the primary key
   * of `public.effect` and make the job dead.
   */
  const assertCompletesOnce = async (role: string, count: number): Promise<void> => {
    await untilNone(pool, 'jobs.job where role = $1', role);
    const effects = `jobs.job_log g join public.effect e on e.id = g.id::text where role = $1 and outcome = 'done'`;
    const dead = await countRows(pool, 'jobs.job_dead where role = $1', role);
    assert.deepEqual([await countRows(pool, effects, role), dead], [count, 0]);
  };

  describe('jobs complete exactly once if a connection goes silent', { concurrency: true }, () => {
    for (const [index, statement] of STATEMENTS.entries()) {
      for (const lost of ['request', 'reply'] as const) {
        test(
          `jobs complete once if the connection hangs at the ${lost} of ${statement.replace('\0', '')}`,
          RECOVERY,
          async (t) => {
            const role = `${lost}${index}`;
            let hasStruck = false;
            const proxy = await startProxy(server.port, {
              silenceAt: (chunk) => {
                if (hasStruck || !chunk.includes(statement)) return undefined;
                hasStruck = true;
                return lost;
              },
            });
            const through = poolOf({ ...server.config, port: proxy.port, application_name: role });
            await submit(role, 2);
            const running = startWorker(through, role, async (job, context) => {
              await writeEffect(job, context);
              if (statement.includes('heartbeat')) await until(() => hasStruck, 'a heartbeat', 50);
              return complete({ enqueue: [{ role, kind: 'next', payload: 0 }] });
            });
            t.after(() => Promise.all([running.stop(), proxy.close()]));

            await until(() => hasStruck, 'the statement is sent', 50);
            await assertCompletesOnce(role, 2);
            assert.equal(await countRows(pool, `jobs.job_log where role = $1 and kind = 'next'`, role), 2);
            // If the cleanup's connection times out, only a running worker tries again.
            await until(proxy.hasServerClosedSilent, 'the silent backend is terminated', 50);
            await running.stop();
            await through.end();
            await untilNone(pool, 'pg_stat_activity where application_name = $1', role);
          },
        );
      }
    }
  });

  describe('locks and long transactions do not keep jobs from completing', { concurrency: true }, () => {
    test(
      'a worker paused by SIGSTOP loses its locks, and another worker completes its job',
      RECOVERY,
      async (t) => {
        await pool.query('create database stopped');
        const config = { ...server.config, database: 'stopped' };
        const own = poolOf(config);
        await migrate(own);
        await own.query(EFFECT_TABLE);
        await postgresJobs(own).submit([{ role: 'r', kind: 'effect', payload: 0 }]);
        // Locks the table so that the worker blocks inside its transaction until the test has sent it SIGSTOP.
        const gate = await own.connect();
        await gate.query('begin; lock public.effect');
        const task = JSON.stringify({ postgres: { ...config, application_name: 'stopped' } });
        const child = fork(new URL('killed-worker.ts', import.meta.url), [task]);
        t.after(() => end(child));
        await heard(child);
        const ofChild = `pg_stat_activity where application_name = 'stopped'`;
        await until(() => countRows(own, `${ofChild} and wait_event_type = 'Lock'`), 'the insert waits', 50);
        child.kill('SIGSTOP');
        await gate.query('commit');
        gate.release();

        const running = startWorker(own, 'r', writeEffect);
        t.after(() => running.stop().then(() => own.end()));
        await untilNone(own, 'jobs.job');
        assert.deepEqual(
          [await countRows(own, 'public.effect'), await countRows(own, 'jobs.job_dead')],
          [1, 0],
        );
        assert.equal(await countRows(own, `${ofChild} and xact_start is not null`), 0);
      },
    );

    test(
      "a live worker's transaction can commit after the lease length, whether idle or in a slow query",
      RECOVERY,
      async () => {
        await submit('slow', 2);
        const store = postgresJobs(pool);
        const { claimed } = await store.exchange('slow', 1, { ...NOTHING, claim: claimOf('slow', 600_000) });
        const settled = claimed.map(async (held, index) => {
          const { tx, commit } = await store.begin(held, { leaseMs: 3_000, runTimeoutMs: 60_000 });
          await tx.query('set transaction isolation level repeatable read');
          await (index === 0 ? pause(4_000) : tx.query('select pg_sleep(4)'));
          return (await commit({ publish: [], enqueue: [] })).kind;
        });
        assert.deepEqual(await Promise.all(settled), ['settled', 'settled']);
      },
    );

    test(
      'a statement whose error response is lost fails with STORE_UNAVAILABLE instead of hanging',
      RECOVERY,
      async (t) => {
        const proxy = await startProxy(server.port, {
          silenceAt: (chunk) => (chunk.includes('1 / 0') ? 'reply' : undefined),
        });
        const through = poolOf({ ...server.config, port: proxy.port });
        t.after(() => through.end().then(proxy.close));
        const limits = { leaseMs: 3_000, runTimeoutMs: 3_600_000 };
        const { tx, rollback } = await postgresJobs(through).begin({ id: '1', token: '1' }, limits);
        await assert.rejects(tx.query('select 1 / 0'), { code: 'STORE_UNAVAILABLE' });
        await rollback();
      },
    );

    test('a row that another transaction has locked blocks no other job', RECOVERY, async (t) => {
      await submit('locked', 3);
      const store = postgresJobs(pool);
      const { claimed } = await store.exchange('locked', 1, {
        ...NOTHING,
        claim: claimOf('locked', 600_000),
      });
      const operator = await pool.connect();
      t.after(() => operator.release(true));
      await operator.query('begin');
      for (const { id } of claimed.slice(0, 2)) await operator.query('select jobs.cancel_job($1)', [id]);
      await submit('locked', 1);
      const renewal = (index: number, leaseMs: number) => [{ ...claimed[index]!, leaseMs }];
      const settle = claimed.slice(1).map((held) => ({ held, ending: { kind: 'done' } as const }));

      const [answer] = await Promise.all([
        store.exchange('locked', 2, {
          renew: renewal(0, 6_000_000),
          settle,
          claim: claimOf('locked', 600_000),
        }),
        // Renewing a locked job fails with a retryable error if most of its lease is left, so the worker keeps the job.
        assert.rejects(store.exchange('locked', 3, { renew: renewal(1, 600_000), settle: [] }), {
          code: 'TRANSACTION_CONTENTION',
        }),
      ]);
      const kinds = [...answer.renewed, ...answer.settled].map(({ kind }) => kind);
      assert.deepEqual([kinds, answer.claimed.length], [['lost', 'refused', 'settled'], 1]);
    });
  });

  // Runs separately from the other tests, because starting a server blocks the event loop and delays their heartbeats.
  test(
    'after a standby is promoted, leases get a grace period and all jobs complete',
    RECOVERY,
    async (t) => {
      const resources: Closable[] = [];
      t.after(async () => {
        for (const resource of resources.toReversed()) await resource.close();
      });
      const pair = await startPostgresPair((resource) => (resources.push(resource), resource));
      // Creates the job tables at schema version 4, and a database account without server privileges.
      await pair.query(readRecording({ commit: 'ac5f078a', format: 2 }, 'postgres/schema.sql'));
      await pair.query(`insert into jobs.job_version values (4, now()) on conflict do nothing; ${EFFECT_TABLE};
        create role app login; grant all on public.effect to app; ${jobGrantStatements('jobs', { app: '*' }).join(';')}`);
      const app = poolOf({ ...pair.config, user: 'app', application_name: 'app' });
      const open = () => postgresJobs(app, { rescueAfterStart: '2s' });
      const store = open();
      const job = { role: 'r', kind: 'effect', payload: 0 };
      await store.submit([job, job, job]);
      // The standby must have been up for longer than the grace period.
      await pause(2_000);
      await store.rescue(10);
      await store.exchange('cut off', 1, { ...NOTHING, claim: claimOf('r', 1) });

      await pair.promote();
      Object.assign(app.options, { port: pair.port() });
      for (const one of [store, open()]) assert.equal((await one.rescue(10)).rescued, 0);
      const running = startWorker(app, 'r', writeEffect);
      t.after(() => running.stop());
      await untilNone(app, 'jobs.job');
      assert.deepEqual(
        [await countRows(app, 'public.effect'), await countRows(app, 'jobs.job_dead')],
        [3, 0],
      );
      await running.stop();
      await app.end();
      await until(
        async () => (await pair.query(`select from pg_stat_activity where usename = 'app'`)).length === 0,
      );
    },
  );
});
