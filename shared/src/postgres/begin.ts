/**
 * The one way to open a transaction. The server enforces its time limits, so a client that is stopped or cut off loses
 * its locks. The limits use `SET LOCAL`, which works through PgBouncer in transaction mode.
 */
import type { Connection, PostgresPool, PostgresQueries, Statement } from './client-types.ts';

export type TransactionLimits = Readonly<{
  /** Limit for each statement, and for each idle period between statements. */
  timeoutMs: number;
  /** A separate limit for idle periods. Default: `timeoutMs`. */
  idleTimeoutMs?: number;
  /** Limit for each wait for a lock, which then fails with `TRANSACTION_CONTENTION`. Default: only `timeoutMs` applies. */
  lockTimeoutMs?: number;
  /** More `SET LOCAL` statements to send with BEGIN. */
  setup?: string;
}>;

export type Transaction = Readonly<{
  /** For the library's statements. Each has the call timeout. */
  query: Statement;
  /** For the user's statements. The client waits one call timeout longer than the server's limit. */
  own: PostgresQueries;
  /**
   * An SQL expression that lowers the idle limit to about one call timeout. Evaluate it in the first statement after the
   * user's code has returned, so that a lost COMMIT holds its locks only briefly.
   */
  shortenIdleSql: string;
  /** Commits and releases the connection. Call `rollback` if it rejects. */
  commit(): Promise<void>;
  /** Rolls back and releases the connection, or destroys it. Never rejects, and does nothing after the end. */
  rollback(): Promise<void>;
}>;

/** The largest value of a Postgres timeout setting. */
const MAX_TIMEOUT_MS = 2 ** 31 - 1;
/** A healthy process may stall this long between two statements, for example in garbage collection. */
const MIN_IDLE_TIMEOUT_MS = 5_000;

type SessionLimits = Readonly<{ statement: number; lock: number; idle: number }>;

const settingInMsSql = (name: string): string =>
  `(extract(epoch from current_setting('${name}')::interval) * 1000)::bigint::text`;
const READ_TIMEOUT_SETTINGS_SQL = `values (${['statement', 'lock', 'idle_in_transaction_session'].map((name) => settingInMsSql(`${name}_timeout`)).join(', ')})`;

/** An SQL expression that lowers a timeout setting for a transaction that the caller has begun. */
export const lowerLimitSql = (name: string, ms: number): string =>
  `set_config('${name}', least(nullif(${settingInMsSql(name)}::bigint, 0), ${Math.ceil(ms)})::text, true)`;

const limitsByPool = new WeakMap<PostgresPool, SessionLimits>();

/**
 * Stricter limits of the role or the pool stay in force. They are read once, before BEGIN, because a query inside the
 * transaction would rule out a later `SET TRANSACTION ISOLATION LEVEL`.
 */
async function readSessionLimits(pool: PostgresPool, query: Statement): Promise<SessionLimits> {
  const [row = {}] = await query('begin', READ_TIMEOUT_SETTINGS_SQL);
  const readLimitMs = (column: string): number => Number(row[column]) || MAX_TIMEOUT_MS;
  const limits = {
    statement: readLimitMs('column1'),
    lock: readLimitMs('column2'),
    idle: readLimitMs('column3'),
  };
  limitsByPool.set(pool, limits);
  return limits;
}

/** Takes over the connection: it is released when the transaction ends or fails to begin. */
export async function beginTransaction(
  pool: PostgresPool,
  connection: Connection,
  callTimeoutMs: number,
  { timeoutMs, idleTimeoutMs = timeoutMs, lockTimeoutMs, setup }: TransactionLimits,
): Promise<Transaction> {
  const { query, release } = connection;
  let hasEnded = false;
  const rollback = async (): Promise<void> => {
    if (hasEnded) return;
    hasEnded = true;
    // ROLLBACK would wait behind a statement that the user's code has left running.
    if (connection.isBusy()) return release(true);
    await query('rollback', 'rollback').then(
      () => release(),
      () => release(true),
    );
  };
  try {
    const sessionTimeouts = limitsByPool.get(pool) ?? (await readSessionLimits(pool, query));
    const clampMs = (ms: number, limit: number): number => Math.min(Math.max(Math.ceil(ms), 1), limit);
    const idleMs = clampMs(idleTimeoutMs, sessionTimeouts.idle);
    const statements = [
      'begin isolation level read committed',
      `set local statement_timeout = ${clampMs(timeoutMs, sessionTimeouts.statement)}`,
      `set local idle_in_transaction_session_timeout = ${idleMs}`,
      lockTimeoutMs !== undefined &&
        `set local lock_timeout = ${clampMs(lockTimeoutMs, sessionTimeouts.lock)}`,
      setup,
    ];
    await query('begin', statements.filter(Boolean).join('; '));
    const shortIdleMs = clampMs(Math.max(callTimeoutMs, MIN_IDLE_TIMEOUT_MS), idleMs);
    return {
      query,
      own: connection.userQueriesWithin(timeoutMs + callTimeoutMs),
      shortenIdleSql: `set_config('idle_in_transaction_session_timeout', '${shortIdleMs}', true)`,
      rollback,
      async commit() {
        await query('commit', 'commit');
        hasEnded = true;
        release();
      },
    };
  } catch (error) {
    await rollback();
    throw error;
  }
}

/** Commits if `work` resolves, and rolls back if it rejects. */
export async function runAndCommit<Result>(
  transaction: Transaction,
  work: (transaction: Transaction) => Promise<Result>,
): Promise<Result> {
  try {
    const result = await work(transaction);
    await transaction.commit();
    return result;
  } finally {
    await transaction.rollback();
  }
}
