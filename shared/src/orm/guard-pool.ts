/**
 * A Drizzle transaction keeps its `pg` client after the commit, and neither of them records that the transaction has
 * ended. Only the pool's `release` marks that moment.
 */
import { transactionOver } from '../postgres/caller-transaction.ts';
import type { PostgresClient, PostgresPool } from '../postgres/client-types.ts';
import { checkPool, preparePool } from '../postgres/pool.ts';

/**
 * Returns a view of the pool whose clients reject queries with `TRANSACTION_OVER` after their release. Without it, a
 * Drizzle transaction that is used after its end writes into whichever transaction has the connection by then.
 *
 * @example
 * const db = drizzle(guardPool(pool));
 */
export function guardPool<Pool extends PostgresPool>(pool: Pool): Pool {
  checkPool(pool);
  preparePool(pool);
  // The pool's own `query` calls `connect` with a callback.
  const connect = (...callback: []) =>
    callback.length > 0 ? pool.connect(...callback) : pool.connect().then(guardClient);
  return withMethods(pool, { connect });
}

function guardClient(client: PostgresClient): PostgresClient {
  let isReleased = false;
  // The pool replaces this method at each checkout.
  const { release } = client;
  return withMethods(client, {
    query: (...args) => (isReleased ? Promise.reject(transactionOver()) : client.query(...args)),
    release(destroy) {
      isReleased = true;
      release.call(client, destroy);
    },
  });
}

const withMethods = <Target extends object>(
  target: Target,
  methods: Partial<PostgresPool & PostgresClient>,
) =>
  new Proxy(target, { get: (_, name) => Reflect.get(Object.hasOwn(methods, name) ? methods : target, name) });
