/** Prepares a caller's pool for network failures that `pg` does not handle by default. */
import { EventEmitter } from 'node:events';
import { textOf } from '../core/errors.ts';
import { consoleLog } from '../core/log.ts';
import { port } from '../core/options.ts';
import type { PostgresClient, PostgresPool } from './client-types.ts';

/** Time limit for opening or closing a connection. */
export const HANDSHAKE_TIMEOUT_MS = 10_000;

type ConnectCallback = (error?: unknown, ...rest: unknown[]) => void;
type ClosableClient = { connect(callback?: ConnectCallback): unknown; end(...args: unknown[]): unknown };
type ClientClass = new (options: object) => ClosableClient;

export const checkPool = (pool: unknown): void =>
  port(['query', 'connect'], 'a pool of pg, for example new Pool()')('pool', pool);

const ignoreError = (): void => {};
const preparedPools = new WeakSet<PostgresPool>();

export function preparePool(pool: PostgresPool): void {
  if (preparedPools.has(pool)) return;
  preparedPools.add(pool);
  // An `error` event without a listener ends the process. The pool emits it when the server closes an idle connection.
  // A new client emits it before `connect()` resolves if the server's greeting and a fatal error arrive together.
  pool.on?.('error', (error) => warnIfUnhandled(pool, error));
  pool.on?.('connect', (client) => (client as PostgresClient).on?.('error', ignoreError));
  if ('Client' in pool && typeof pool.Client === 'function') {
    pool.Client = withHandshakeTimeout(pool.Client as ClientClass);
  }
}

/** A listener of the caller replaces the warning. A pool has no log of its own, because several stores share it. */
function warnIfUnhandled(pool: PostgresPool, error: unknown): void {
  if (pool instanceof EventEmitter && pool.listenerCount('error') > 1) return;
  consoleLog().warn('An idle Postgres connection failed. The pool will open another.', {
    event: 'postgres_connection_lost',
    error: textOf(error),
  });
}

/**
 * By default, a connection that is accepted but never answered keeps its pool slot forever. The timeout goes on the
 * pool's client class because the pool's own `connectionTimeoutMillis` would also fail the caller's queued queries.
 */
function withHandshakeTimeout(Client: ClientClass): ClientClass {
  return class extends Client {
    constructor(options: Readonly<{ connectionTimeoutMillis?: number | undefined }>) {
      // The pool's `password` option is not enumerable, so a spread would drop it.
      const descriptors = Object.getOwnPropertyDescriptors(options);
      const value = options.connectionTimeoutMillis ?? HANDSHAKE_TIMEOUT_MS;
      const connectionTimeoutMillis = { value, enumerable: true, writable: true };
      super(Object.defineProperties({}, { ...descriptors, connectionTimeoutMillis }));
    }

    override connect(callback?: ConnectCallback): unknown {
      if (callback === undefined) return super.connect();
      return super.connect((error, ...rest) => {
        // The pool drops a rejected client without closing it, so its socket stays open if the server's FIN is lost.
        if (error) destroySocket(this);
        callback(error, ...rest);
      });
    }

    override end(...args: unknown[]): unknown {
      // A graceful close waits for the server's FIN, and the open socket would keep the process alive.
      setTimeout(() => destroySocket(this), HANDSHAKE_TIMEOUT_MS).unref();
      return super.end(...args);
    }
  };
}

/** Closes the socket of a `pg` client without waiting for the server. Does nothing for other clients. */
export function destroySocket(client: object): void {
  (client as { connection?: { stream?: { destroy?(): void } } }).connection?.stream?.destroy?.();
}
