/**
 * Shared setup for the Postgres stores of sagas, step records and traces: options, call timeouts and the schema version
 * check.
 */
import { type Clock, systemClock } from '../../core/clock.ts';
import { type Duration, toMilliseconds } from '../../core/duration.ts';
import { consoleLog, type Log } from '../../core/log.ts';
import {
  checkOptions,
  clock as checkClock,
  durationFrom,
  log as checkLog,
  text,
} from '../../core/options.ts';
import type { Transaction } from '../../postgres/begin.ts';
import { type Cleanup, expiryCleanup } from '../../postgres/cleanup.ts';
import type { PostgresPool, Statement } from '../../postgres/connection.ts';
import { checkIdentifier, quote } from '../../postgres/names.ts';
import { checkPool } from '../../postgres/pool.ts';
import { openSchema } from '../../postgres/schema.ts';
import { FORMAT_VERSION } from './instances.ts';
import { EXPIRING_TABLES, SAGA_TABLES, SAGAS_VERSION } from './tables.ts';

export type PostgresSagasOptions = Readonly<{
  /** The schema that contains the tables (default `sagas`). */
  schema?: string;
  /**
   * The project of short topic IDs. Without it, use full topic names or pass `projectId` to the orchestrator or
   * participant.
   */
  projectId?: string;
  /** The timeout for one call outside the inbox's transaction (default `5s`, at least `1ms`). */
  callTimeout?: Duration;
  /** Default: the system clock. */
  clock?: Clock;
  /** Default: warnings and errors as JSON lines on standard error. */
  log?: Log;
}>;

export type SagaStoreSetup = Readonly<{
  schema: string;
  /** The quoted schema name. */
  s: string;
  clock: Clock;
  projectId: string | undefined;
  query: Statement;
  /** For a short transaction that runs no user code. */
  begin(): Promise<Transaction>;
  /** Covers instances, step records and traces. */
  cleanup: Cleanup;
}>;

const DEFAULT_CALL_TIMEOUT_MS = 5_000;

/** Throws ConfigError for an invalid option. */
export function setUpSagaStore(pool: PostgresPool, options: PostgresSagasOptions): SagaStoreSetup {
  checkPool(pool);
  checkOptions<PostgresSagasOptions>(options, {
    schema: checkIdentifier,
    projectId: text,
    callTimeout: durationFrom('1ms'),
    clock: checkClock,
    log: checkLog,
  });
  const { defaultSchema, table } = SAGA_TABLES;
  const { schema = defaultSchema, projectId, clock = systemClock(), log = consoleLog() } = options;
  const callTimeoutMs =
    options.callTimeout === undefined ? DEFAULT_CALL_TIMEOUT_MS : toMilliseconds(options.callTimeout);
  const quotedSchema = quote(schema);
  const { query, begin } = openSchema(pool, clock, callTimeoutMs, {
    schema,
    table,
    oldest: 1,
    current: SAGAS_VERSION,
    dataTables: Object.keys(SAGA_TABLES.privileges.tables),
    log,
  });
  // A row of another format stays, because only that format's code knows when it expires.
  const cleanupStatements = EXPIRING_TABLES.map(
    (
      name,
    ) => `with x as (delete from ${quotedSchema}.${name} where id = any (array(select id from ${quotedSchema}.${name}
        where expires_ms < (select ${quotedSchema}.saga_now_ms()) and v = ${FORMAT_VERSION}
        order by expires_ms limit $1 for update skip locked)) returning 1)
      select count(*)::text as answer from x`,
  );
  return {
    schema,
    s: quotedSchema,
    clock,
    projectId,
    query,
    // A lock wait ends before the call timeout, so it is retried as contention.
    begin: () => begin({ timeoutMs: callTimeoutMs, lockTimeoutMs: callTimeoutMs / 2 }),
    cleanup: expiryCleanup({ query, clock, log, event: 'saga_tidy_failed', statements: cleanupStatements }),
  };
}
