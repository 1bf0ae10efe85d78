/**
 * Watches the connection of a handler's transaction, which may stay open for the whole `runTimeout`.
 *
 * The server ends the transaction after it has been idle for one lease, so a stopped or disconnected worker loses its
 * locks together with its job. A live worker prevents that with a heartbeat.
 *
 * The client cannot tell a slow statement from a silent connection. While a statement is pending, it checks on another
 * connection whether the server process still exists. If not, the statement fails with `STORE_UNAVAILABLE`, which does
 * not use up an attempt.
 */
import { type Clock, sleep } from '../../core/clock.ts';
import type { Transaction } from '../../postgres/begin.ts';
import type { PostgresQueries, Statement } from '../../postgres/connection.ts';
import { propertyOf } from '../../core/format-value.ts';

export type Heartbeat = Readonly<{
  /** For the handler's statements. */
  own: PostgresQueries;
  stop(): void;
}>;

const BEATS_PER_LEASE = 5;
/** `SET TRANSACTION` and `LOCK` must be able to run before the first query, which takes the snapshot. */
const PRE_SNAPSHOT_STATEMENT_PATTERN = /^(?:\s|--[^\n]*\n|\/\*(?:[^*]|\*(?!\/))*\*\/)*(?:set|lock|show)\b/i;

const ignoreError = (): undefined => undefined;

/** `elsewhere` runs a statement on another connection. */
export function startHeartbeat(
  transaction: Transaction,
  { clock, leaseMs, elsewhere }: Readonly<{ clock: Clock; leaseMs: number; elsewhere: Statement }>,
): Heartbeat {
  const stopController = new AbortController();
  let pendingStatements = 0;
  let pid: Promise<unknown> | undefined;

  const sendStatement: PostgresQueries['query'] = (text, values) => {
    pendingStatements += 1;
    return transaction.own.query(text, values).finally(() => (pendingStatements -= 1));
  };
  const isConnectionDead = async (): Promise<boolean> => {
    const backendPid = await pid;
    if (backendPid === undefined) return false;
    // A failed statement reverts SET LOCAL, so the server does not end that transaction. It only stays idle.
    const text = `select 1 from pg_stat_activity where pid = $1
      and (state like 'idle%' and state_change < clock_timestamp() - $2::float8 * interval '1 ms') is not true`;
    return (
      (await elsewhere('a connection check', text, [backendPid, leaseMs]).catch(ignoreError))?.length === 0
    );
  };
  const runHeartbeat = async (): Promise<void> => {
    for (;;) {
      await sleep(clock, leaseMs / BEATS_PER_LEASE, stopController.signal);
      if (stopController.signal.aborted) return;
      // An empty statement takes no snapshot, and also works after a failed statement.
      if (pendingStatements === 0) sendStatement('/* heartbeat */').catch(ignoreError);
      else if (await isConnectionDead()) return transaction.rollback();
    }
  };
  void runHeartbeat();

  return {
    own: {
      query(statement: unknown, values) {
        // Query builders pass an object with a `text`.
        if (
          pid === undefined &&
          !PRE_SNAPSHOT_STATEMENT_PATTERN.test(String(propertyOf(statement, 'text') ?? statement))
        ) {
          // Behind a pooler, only the transaction itself knows its server process.
          const pidQuery = transaction.query('begin', 'select pg_backend_pid()::text as pid');
          pid = pidQuery.then(([row]) => row?.['pid'], ignoreError);
        }
        return sendStatement(statement as string, values);
      },
    },
    stop: () => stopController.abort(),
  };
}
