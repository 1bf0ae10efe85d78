/**
 * Records and loads the Postgres stores for the compatibility tests. `schema.sql` is a dump taken after the release's
 * migrations, and each scenario's file adds rows to it.
 */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { Client, Pool } from 'pg';
import { silent, systemClock } from 'pubsub-guarantees';
import { migrateClaims, postgresClaims } from 'pubsub-guarantees/dedup/postgres';
import { migrateInbox, postgresInbox } from 'pubsub-guarantees/dedup/postgres-inbox';
import type { JobStore } from 'pubsub-guarantees/jobs';
import { migrate, postgresJobs } from 'pubsub-guarantees/jobs/postgres';
import {
  inTransaction,
  migrateOutbox,
  type PostgresTransaction,
  postgresOutbox,
} from 'pubsub-guarantees/outbox/postgres';
import {
  migrateSagas,
  postgresSagas,
  postgresStepRecords,
  postgresTraces,
} from 'pubsub-guarantees/sagas/postgres';
import type { PostgresBinaries } from 'pubsub-guarantees-emulator';
import {
  postgresBinaries,
  type RunningPostgres,
  startPostgres,
} from '../../../../support/postgres-server.ts';
import { type Release, readRecording, recordScenarios, writeRecording } from '../recordings.ts';
import { type Backend, PROJECT, type TransactionalStores } from '../scenario.ts';
import { appJobsScenario, transactionsScenario } from '../scenarios/app.ts';
import { claimsScenario, inboxScenario } from '../scenarios/claims.ts';
import { erasedRowsScenario } from '../scenarios/erased.ts';
import { failedJobsScenario } from '../scenarios/failed-jobs.ts';
import { jobsScenario } from '../scenarios/jobs.ts';
import { outboxScenario } from '../scenarios/outbox.ts';
import { runOnceScenario } from '../scenarios/run-once.ts';
import {
  lateSuccessScenario,
  sagasScenario,
  tracesScenario,
  withdrawalsScenario,
} from '../scenarios/sagas.ts';
import { sqlJobsScenario, sqlOutboxScenario } from '../scenarios/sql.ts';
import { shiftTimes } from './shift-times.ts';

type Address = RunningPostgres['config'];
type Stores = TransactionalStores<PostgresTransaction> &
  Readonly<{ pool: Pool; jobs: JobStore<PostgresTransaction> }>;

const TABLES = `select format('%I.%I', schemaname, tablename) as name from pg_tables
  where schemaname in ('claims', 'inbox', 'outbox', 'sagas', 'jobs') and tablename <> 'job_sample'`;

/** Runs SQL on a new connection, because loading a dump changes session settings. */
async function execute(address: Address, sql: string): Promise<void> {
  const client = new Client(address);
  await client.connect();
  try {
    await client.query(sql);
  } finally {
    await client.end();
  }
}

/**
 * Runs `pg_dump`. Removes comments, psql commands and the settings that some Postgres versions lack from its output.
 */
function pgDump(
  { folder }: PostgresBinaries,
  { host, port, user, database }: Address,
  ...flags: string[]
): string {
  const target = [`--host=${host}`, `--port=${port}`, `--username=${user}`, database];
  const env = { ...process.env, PGTZ: 'UTC' };
  return execFileSync(join(folder, 'pg_dump'), ['--no-owner', '--column-inserts', ...flags, ...target], {
    env,
  })
    .toString()
    .replaceAll(/^(?:--|\\|SET (?!check_function_bodies)).*\n/gm, '')
    .replaceAll(/\n{3,}/g, '\n\n')
    .trimStart();
}

async function migrateAll(pool: Pool): Promise<void> {
  for (const run of [migrateClaims, migrateInbox, migrateOutbox, migrateSagas, migrate]) await run(pool);
}

function openStores(pool: Pool): Stores {
  const callTimeout = '60s';
  const options = { projectId: PROJECT, callTimeout } as const;
  const outbox = postgresOutbox(pool, options);
  return {
    pool,
    transact: <Result>(work: (transaction: PostgresTransaction) => Promise<Result>) =>
      inTransaction(pool, async (transaction) => {
        const result = await work(transaction);
        await outbox.written(transaction);
        return result;
      }),
    claims: postgresClaims(pool, { callTimeout }),
    inbox: postgresInbox(pool, { outbox, callTimeout }),
    outbox,
    sagas: postgresSagas(pool, options),
    steps: postgresStepRecords(pool, options),
    traces: postgresTraces(pool, options),
    jobs: postgresJobs(pool, { callTimeout, rescueAfterStart: '0s', log: silent }),
  };
}

/** Loads the recorded schema into the server's default template, which every new database then copies. */
export async function postgresBackend(
  release: Release,
  binaries: PostgresBinaries,
  { config }: RunningPostgres,
): Promise<Backend<Stores>> {
  const schema = readRecording(
    { ...release, commit: release.schemaFrom ?? release.commit },
    'postgres/schema.sql',
  );
  await execute({ ...config, database: 'template1' }, schema);
  let databases = 0;
  return {
    name: 'postgres',
    extension: 'sql',
    scenarios: [
      claimsScenario,
      runOnceScenario,
      inboxScenario<PostgresTransaction>(),
      outboxScenario<PostgresTransaction>(),
      sagasScenario<PostgresTransaction>(),
      tracesScenario<PostgresTransaction>(),
      jobsScenario<PostgresTransaction>(),
      sqlOutboxScenario,
      sqlJobsScenario,
      transactionsScenario,
      appJobsScenario,
      withdrawalsScenario<PostgresTransaction>(),
      erasedRowsScenario<PostgresTransaction>(),
      failedJobsScenario<PostgresTransaction>(),
      lateSuccessScenario<PostgresTransaction>(),
    ],
    async open(dump) {
      const address = { ...config, database: `scenario_${(databases += 1)}` };
      await execute(config, `create database ${address.database}`);
      if (dump !== undefined) await execute(address, shiftTimes(dump));
      const pool = new Pool(address);
      // A connection that is still closing reports an error when the server stops.
      pool.on('error', () => {});
      return {
        clock: systemClock(),
        stores: openStores(pool),
        dump: async () => pgDump(binaries, address, '--data-only', '--exclude-table=*.*_version'),
        async records() {
          const tables: Record<string, unknown> = {};
          for (const { name } of (await pool.query<{ name: string }>(TABLES)).rows) {
            tables[name] = (await pool.query(`select to_json(t) as row from ${name} t`)).rows.map(
              ({ row }) => row,
            );
          }
          return tables;
        },
        migrate: () => migrateAll(pool),
        close: () => pool.end(),
      };
    },
  };
}

export async function recordPostgres(release: Release): Promise<void> {
  const [binaries] = postgresBinaries();
  if (binaries === undefined) throw new Error('Install Postgres and pg_dump to record Postgres.');
  const server = await startPostgres(binaries);
  try {
    if (release.schemaFrom === undefined) {
      const pool = new Pool(server.config);
      await migrateAll(pool);
      await pool.end();
      writeRecording(release, 'postgres/schema.sql', pgDump(binaries, server.config));
    }
    await recordScenarios(release, await postgresBackend(release, binaries, server));
  } finally {
    await server.close();
  }
}
