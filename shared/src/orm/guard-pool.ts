/**
 * A Drizzle transaction keeps its `pg` client after the commit, and neither of them records that the transaction has
 * ended. Only the pool's `release` marks that moment.
 */
import { propertyOf } from '../core/format-value.ts';
import { transactionOverError } from '../postgres/caller-transaction.ts';
import type { PostgresClient, PostgresPool } from '../postgres/client-types.ts';
import { checkPool, preparePool } from '../postgres/pool.ts';

/**
 * Returns a view of the pool whose clients reject queries with `TRANSACTION_OVER` after their release. Without it, a
 * Drizzle transaction that is used after its end writes into whichever transaction has the connection by then. The view
 * also releases a client whose BEGIN fails, which Drizzle would keep forever.
 *
 * @example
 * const db = drizzle(guardPool(pool));
 */
export function guardPool<Pool extends PostgresPool>(pool: Pool): Pool {
  checkPool(pool);
  preparePool(pool);
  // The pool's own `query` calls `connect` with a callback.
  const connect = (...callback: []) =>
    callback.length > 0 ? pool.connect(...callback) : pool.connect().then(rejectQueriesAfterRelease);
  return withMethods(pool, { connect });
}

function rejectQueriesAfterRelease(client: PostgresClient): PostgresClient {
  let isReleased = false;
  let isRollingBack = false;
  // The pool replaces this method at each checkout.
  const { release: returnToPool } = client;
  const release = (destroy?: boolean): void => {
    if (isReleased) return;
    isReleased = true;
    returnToPool.call(client, destroy);
  };
  const query: PostgresClient['query'] = (...args) => {
    // A statement that is queued behind ROLLBACK would commit by itself.
    if (isReleased || isRollingBack) return Promise.reject(transactionOverError());
    // Drizzle passes a query object. Code that passes a string manages the client itself.
    const text = String(propertyOf(args[0], 'text'));
    const result = client.query(...args);
    if (!(result instanceof Promise)) return result;
    // Drizzle does not release the client if BEGIN fails.
    if (/^begin\b/.test(text)) result.catch(() => release(true));
    if (text !== 'rollback') return result;
    isRollingBack = true;
    return result.finally(() => (isRollingBack = false));
  };
  return withMethods(client, { query, release });
}

const withMethods = <Target extends object>(
  target: Target,
  methods: Partial<PostgresPool & PostgresClient>,
) =>
  new Proxy(target, { get: (_, name) => Reflect.get(Object.hasOwn(methods, name) ? methods : target, name) });
