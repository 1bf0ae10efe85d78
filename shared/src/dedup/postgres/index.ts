/**
 * Claims in Postgres 13 and later, one row a key, by the statements of rows.ts. A lost reply, a late request and a
 * wrong clock of a process are what they expect; a crash costs a rerun after the lease.
 *
 * Cost: a fresh message is two statements and two commits, a duplicate one statement that writes nothing. Statements are
 * unnamed and without session state, so all of it works through PgBouncer in transaction mode.
 */
import { type Clock, systemClock } from '../../core/clock.ts';
import { type Duration, toMilliseconds } from '../../core/duration.ts';
import { consoleLog, type Log } from '../../core/log.ts';
import { checkOptions, clock as aClock, durationFrom, log as aLog } from '../../core/options.ts';
import { type WithDeleteExpired, expiryCleanup } from '../../postgres/cleanup.ts';
import type { PostgresPool } from '../../postgres/connection.ts';
import { migrateStore } from '../../postgres/migrations.ts';
import { checkIdentifier, quote } from '../../postgres/names.ts';
import { checkPool } from '../../postgres/pool.ts';
import { openSchema } from '../../postgres/schema.ts';
import type { ClaimStore } from '../claim-store.ts';
import { postgresRows, sweepStatement } from './rows.ts';
import { CLAIM_TABLES, CLAIMS_VERSION } from './tables.ts';
import { rowClaims } from '../row-claims.ts';

export type { WithDeleteExpired };

export type PostgresClaimsOptions = Readonly<{
  /** Where the table is (default `claims`). */
  schema?: string;
  /** Bound on each operation, with all its statements (default `5s`, at least `1ms`). */
  callTimeout?: Duration;
  /** Default: the machine's. */
  clock?: Clock;
  /** Default: warnings and errors as JSON lines on standard error. */
  log?: Log;
}>;

export type MigrateClaimsOptions = Readonly<{
  /** Default `claims`. It is made if it is not there. */
  schema?: string;
  /** Accounts of the database that may claim (default: none but the owner of the table). */
  grants?: readonly string[];
  /** Default: the machine's. */
  clock?: Clock;
}>;

/** The store that `postgresClaims` makes for `dedup`. */
export type PostgresClaims = ClaimStore &
  Readonly<{
    /** Another name for `deleteExpired`. */
    tidy(): Promise<number>;
  }>;

/**
 * Makes the table, or brings it to this version, as the account that is to own it. Any number of processes at once. Rejects
 * with ConfigError for an option that is not valid, and with STORE_UNAVAILABLE.
 *
 * @example
 * await migrateClaims(new Pool(), { schema: 'claims', grants: ['worker'] });
 */
export async function migrateClaims(pool: PostgresPool, options: MigrateClaimsOptions = {}): Promise<void> {
  await migrateStore(pool, options, CLAIM_TABLES);
}

/**
 * The caller makes the pool and ends it. Throws ConfigError for an option that is not valid. A table of another version is
 * not touched: each call then rejects with STORE_NOT_MIGRATED.
 *
 * Fencing tokens are the server's time in microseconds, and always above those that its key had before, for as long as the row
 * is kept: a day longer than the retention.
 *
 * @example
 * const once = dedup(postgresClaims(new Pool({ max: 20 }), { callTimeout: '2s' }));
 */
export function postgresClaims(
  pool: PostgresPool,
  options: PostgresClaimsOptions = {},
): WithDeleteExpired<PostgresClaims> {
  checkPool(pool);
  checkOptions<PostgresClaimsOptions>(options, {
    schema: checkIdentifier,
    callTimeout: durationFrom('1ms'),
    clock: aClock,
    log: aLog,
  });
  const { defaultSchema, table } = CLAIM_TABLES;
  const { schema = defaultSchema, callTimeout = '5s', clock = systemClock(), log = consoleLog() } = options;
  const limitMs = toMilliseconds(callTimeout, 'callTimeout');
  const s = quote(schema);
  const { query } = openSchema(pool, clock, limitMs, { schema, table, oldest: 1, current: CLAIMS_VERSION });
  const cleanup = expiryCleanup({
    query,
    clock,
    log,
    event: 'dedup_sweep_failed',
    statements: [sweepStatement(s)],
  });
  const store = rowClaims(postgresRows(s, query), clock, limitMs);

  return {
    ...store,
    claim(request) {
      const answer = store.claim(request);
      cleanup.wrote();
      return answer;
    },
    deleteExpired: cleanup.deleteExpired,
    tidy: cleanup.deleteExpired,
  };
}
