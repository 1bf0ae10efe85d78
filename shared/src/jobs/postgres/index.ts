/**
 * Stores jobs in Postgres 13 or later, next to the caller's own tables.
 *
 * Statements are unnamed and leave no session state, so everything except `listen` works through PgBouncer in
 * transaction mode. If a call exceeds `callTimeout`, its connection is destroyed and its outcome is unknown.
 */
import { type Clock, systemClock } from '../../core/clock.ts';
import { type Duration, toMilliseconds } from '../../core/duration.ts';
import { consoleLog, type Log } from '../../core/log.ts';
import {
  callable,
  checkOptions,
  clock as checkClock,
  duration,
  isObject,
  log as checkLog,
  port,
  durationFrom,
} from '../../core/options.ts';
import { connectionsOf, type PostgresPool } from '../../postgres/connection.ts';
import { type ListeningClient, listenForNotifications } from '../../postgres/listen.ts';
import { MIGRATION_TIMEOUT_MS, runMigrationPlan } from '../../postgres/migrations.ts';
import { checkIdentifier, isIdentifier, quote } from '../../postgres/names.ts';
import { checkPool } from '../../postgres/pool.ts';
import { openSchema } from '../../postgres/schema.ts';
import type { PostgresTransaction } from '../../postgres/transaction.ts';
import { checkJobs, type ClaimedJob } from '../job.ts';
import type { HeldJob, JobStore } from '../job-store.ts';
import { createExchange, type ExchangeCall } from './exchange.ts';
import { startHeartbeat } from './heartbeat.ts';
import { jobJsonOf } from './json.ts';
import { claimLevels } from './levels.ts';
import { createOperations } from './operations.ts';
import { jobsMigrationPlan } from './migrations.ts';
import { createRecurrenceOperations } from './recurrences.ts';
import { createRescue } from './rescue.ts';
import { claimedJobSql } from './statements.ts';
import { JOB_TABLES, MIN_TABLES_VERSION, TABLES_VERSION } from './tables.ts';
import { handlerTransaction, type JobOutbox, jobWriter, writeJobs } from './transaction.ts';
import { upgradeClaimedJobs } from './unmigrated.ts';

export { inTransaction, type PostgresTransaction } from '../../postgres/transaction.ts';
export type { PostgresClient, PostgresPool, PostgresQueries } from '../../postgres/connection.ts';
export type { ListeningClient } from '../../postgres/listen.ts';

export { jobOutbox } from './outbox.ts';
export type { JobOutbox } from './transaction.ts';

export type PostgresJobsOptions = Readonly<{
  /** The schema that contains the tables (default `jobs`). */
  schema?: string;
  /**
   * Creates a client for receiving wake-ups, such as `() => new Client(options)`. It must bypass any pooler. Without
   * it, workers only poll.
   */
  listen?: () => ListeningClient;
  /**
   * The outbox for messages that handlers publish, from `jobOutbox`. Without it, a job that publishes is retried with
   * `OUTBOX_MISSING`.
   */
  outbox?: JobOutbox;
  /**
   * The timeout for one store call (default `5s`, at least `1ms`). A job whose commit always takes longer is retried
   * forever, without using an attempt.
   */
  callTimeout?: Duration;
  /**
   * How long expired leases are left alone after the server starts or a standby is promoted (default `60s`, at least
   * `0ms`). If your service withholds `pg_walfile_name`, only restarts are detected.
   */
  rescueAfterStart?: Duration;
  /** Default: the system clock. */
  clock?: Clock;
  /** Default: warnings and errors as JSON lines on standard error. */
  log?: Log;
}>;

export type MigrateOptions = Readonly<{
  /** The schema, which is created if it does not exist (default `jobs`). */
  schema?: string;
  /**
   * Maps existing database accounts to the job roles that they may access, or to `*` for all roles (default: none).
   * Each entry replaces that account's earlier roles. The tables' owner can access every role.
   */
  grants?: Readonly<Record<string, '*' | readonly string[]>>;
  /** Default: the system clock. */
  clock?: Clock;
}>;

const DEFAULT_SCHEMA = JOB_TABLES.defaultSchema;
const DEFAULT_CALL_TIMEOUT_MS = 5_000;
/** Renewals wait behind a blocked exchange, however long the call timeout is. */
const MAX_LOCK_WAIT_MS = 1_500;
/** For a caller of `begin` that does not give the limits of its run. */
const DEFAULT_RUN_LIMITS = { leaseMs: 30_000, runTimeoutMs: 86_400_000 };

/**
 * Creates or upgrades the job tables. Run it as the account that should own them. Several processes can call it at
 * once. Rejects with ConfigError for an invalid option, and with `STORE_UNAVAILABLE` if Postgres is unreachable.
 *
 * @example
 * await migrate(pool, { schema: 'jobs', grants: { app_export: ['export'] } });
 */
export async function migrate(pool: PostgresPool, options: MigrateOptions = {}): Promise<void> {
  checkPool(pool);
  checkOptions<MigrateOptions>(options, { schema: checkIdentifier, grants: isObject, clock: checkClock });
  const { schema = DEFAULT_SCHEMA, grants = {}, clock = systemClock() } = options;
  await runMigrationPlan(
    connectionsOf(pool, clock, MIGRATION_TIMEOUT_MS),
    clock,
    jobsMigrationPlan(schema, grants),
  );
}

/**
 * Creates a job store in Postgres. Throws ConfigError for an invalid option.
 *
 * The pool needs one connection per worker and one for each handler that uses `transaction`. You remain responsible for
 * closing it. A stopped worker keeps its connection for up to 1.5 s, and `pool.end()` waits for that.
 *
 * @example
 * const store = postgresJobs(new Pool(), { listen: () => new Client({ host: 'direct' }) });
 */
export function postgresJobs(
  pool: PostgresPool,
  options: PostgresJobsOptions = {},
): JobStore<PostgresTransaction> {
  checkPool(pool);
  checkOptions<PostgresJobsOptions>(options, {
    schema: checkIdentifier,
    listen: callable,
    outbox: port(['add'], 'a job outbox, for example jobOutbox(postgresOutbox(pool))'),
    callTimeout: durationFrom('1ms'),
    rescueAfterStart: duration,
    clock: checkClock,
    log: checkLog,
  });
  const { schema = DEFAULT_SCHEMA, clock = systemClock(), log = consoleLog(), outbox, listen } = options;
  const callTimeoutMs =
    options.callTimeout === undefined ? DEFAULT_CALL_TIMEOUT_MS : toMilliseconds(options.callTimeout);
  const startupGraceMs = toMilliseconds(options.rescueAfterStart ?? '60s', 'rescueAfterStart');
  const quotedSchema = quote(schema);
  const tables = openSchema(pool, clock, callTimeoutMs, {
    schema,
    table: JOB_TABLES.table,
    oldest: MIN_TABLES_VERSION,
    current: TABLES_VERSION,
    dataTables: ['job', 'job_dead', 'job_grant', 'job_key', 'job_log', 'job_recurrence', 'job_start'],
    log,
  });
  const { query } = tables;
  const exchangePorts = {
    schema: quotedSchema,
    levels: claimLevels(clock),
    // The limit applies to each wait, and a row that has other waiters takes two.
    lockTimeoutMs: Math.ceil(Math.min(callTimeoutMs / 3, MAX_LOCK_WAIT_MS)),
    storable: tables.storable,
    monotonic: () => clock.monotonic(),
  };
  const exchangeOnReservedConnection = createExchange({ ...exchangePorts, query: tables.kept });
  const exchangeOnPool = createExchange({ ...exchangePorts, query });
  const workersWithOpenCall = new Set<string>();
  /** A worker overlaps its calls only if the first is overdue, so the reserved connection may be silent. */
  const exchange: ExchangeCall = (owner, call, request) => {
    if (workersWithOpenCall.has(owner)) return exchangeOnPool(owner, call, request);
    workersWithOpenCall.add(owner);
    return exchangeOnReservedConnection(owner, call, request).finally(() =>
      workersWithOpenCall.delete(owner),
    );
  };

  const beginJobTransaction = async (held: HeldJob, { leaseMs, runTimeoutMs } = DEFAULT_RUN_LIMITS) => {
    const transaction = await tables.begin({
      timeoutMs: Math.max(runTimeoutMs, callTimeoutMs),
      idleTimeoutMs: leaseMs,
    });
    const heartbeat = startHeartbeat(transaction, { clock, leaseMs, elsewhere: tables.kept });
    return handlerTransaction({ schema: quotedSchema, transaction, heartbeat, query, outbox }, held);
  };

  return {
    ...createOperations(quotedSchema, tables),
    rescue: createRescue(quotedSchema, tables, startupGraceMs),
    ...createRecurrenceOperations(quotedSchema, query),
    async exchange(owner, call, request) {
      const response = await exchange(owner, call, request);
      return { ...response, claimed: await upgradeClaimedJobs(quotedSchema, tables, response.claimed) };
    },
    begin: beginJobTransaction,
    reserve: tables.keepUntil,
    write: jobWriter(quotedSchema),
    submit: async (jobs) => writeJobs(quotedSchema, query, checkJobs(jobs)),
    async adopt(owner, call) {
      const version = await tables.version();
      const text = `select ${claimedJobSql(version)}::text as job from ${quotedSchema}.job t where t.state = 1 and t.owner = $1 and t.call = $2
        order by t.id`;
      const rows = await query('an adoption', text, [owner, call]);
      return upgradeClaimedJobs(
        quotedSchema,
        tables,
        rows.map((row) => jobJsonOf<ClaimedJob>(row, 'job')),
      );
    },
    async wake(role) {
      await query('a wake-up', 'select pg_notify($1, $2)', [channelOf(schema), role]);
    },
    ...(listen !== undefined && {
      listen: (onWake: (role?: string) => void, signal: AbortSignal) =>
        listenForNotifications(
          { open: listen, clock, log, random: Math.random },
          channelOf(schema),
          onWake,
          signal,
        ),
    }),
  };
}

/** `pg_notify` rejects a name of more than 63 bytes. */
const channelOf = (schema: string): string => (isIdentifier(`${schema}_jobs`) ? `${schema}_jobs` : schema);
