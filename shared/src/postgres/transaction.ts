/**
 * Transactions of the caller's own, in which jobs are enqueued beside other writes.
 */
import { systemClock } from '../core/clock.ts';
import { type Duration, toMilliseconds } from '../core/duration.ts';
import { callable, checkOptions, durationFrom } from '../core/options.ts';
import { commitAfter } from './begin.ts';
import { connectionsOf, type PostgresPool, type PostgresQueries } from './connection.ts';
import { lendTransaction } from './lent-transaction.ts';
import { checkPool } from './pool.ts';

/** What a transaction is to a store: an object of its own for each, with the client's `query`. */
export type PostgresTransaction = PostgresQueries;

/** For connecting, BEGIN, COMMIT and ROLLBACK. */
const LIMIT_MS = 10_000;

/**
 * Runs `work` between BEGIN and COMMIT on one connection of the pool, at READ COMMITTED. Rejects with what `work` threw,
 * after ROLLBACK; with `STORE_UNAVAILABLE` where the outcome of the commit is unknown: tried again, an enqueue with a key
 * answers `repeated`. A statement that failed must not be swallowed: the commit rejects then too (`STORE_REFUSED`).
 *
 * The server ends the transaction if one statement, or one idle period between statements, exceeds `timeout` (default
 * `10m`, at least `1ms`). This releases the locks of a process that has stopped or lost its network.
 *
 * @example
 * await inTransaction(pool, async (tx) => {
 *   await tx.query('insert into scene (id) values ($1)', [42]);
 *   await ingest.enqueue(tx, [{ role: 'ingest', kind: 'scene', payload: { scene: 42 } }]);
 * });
 */
export async function inTransaction<Result>(
  pool: PostgresPool,
  work: (tx: PostgresTransaction) => Promise<Result>,
  options: Readonly<{ timeout?: Duration }> = {},
): Promise<Result> {
  checkPool(pool);
  callable('work', work);
  checkOptions<typeof options>(options, { timeout: durationFrom('1ms') });
  const timeoutMs = toMilliseconds(options.timeout ?? '10m', 'timeout');
  const begun = await connectionsOf(pool, systemClock(), LIMIT_MS).begin({ timeoutMs });
  return commitAfter(begun, async ({ query, own, shortenIdleSql }) => {
    const lent = lendTransaction(own);
    let result: Result;
    try {
      result = await work(lent.tx);
    } catch (error) {
      lent.close();
      // Wait for statements that are still running. A rollback would destroy their connection and reject them.
      await query('rollback', 'select 1').catch(() => {});
      throw error;
    }
    lent.close();
    lent.assertNoneRefused();
    // This also fails in an aborted transaction, where COMMIT would roll back without an error.
    await query('commit', `select ${shortenIdleSql}`);
    return result;
  });
}
