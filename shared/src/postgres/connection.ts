/**
 * Runs statements on the caller's pool, each with a timeout. A connection that times out is destroyed, so that its late
 * reply cannot be mistaken for the reply to another call. The result of that call is then unknown.
 *
 * Statements are unnamed and leave no session state, so they work through a pooler in transaction mode.
 */
import { withTimeLimit } from '../async/time-limit.ts';
import type { Clock } from '../core/clock.ts';
import { storeUnavailable, TransientError } from '../core/errors.ts';
import { backendReaper, tagStatement } from './abandoned.ts';
import { beginOn, type Transaction, type TransactionLimits } from './begin.ts';
import type {
  Connection,
  PostgresClient,
  PostgresPool,
  PostgresQueries,
  PostgresRow,
  Statement,
} from './client-types.ts';
import { isTooSlow, isUnknown, translate } from './errors.ts';
import { destroySocket, preparePool } from './pool.ts';
import { checkParameters } from './text.ts';

export type { PostgresClient, PostgresPool, PostgresQueries, PostgresRow, Statement };

export type Connections = Readonly<{
  /** Runs one statement on any connection. */
  query: Statement;
  /** Checks out a connection for several statements. */
  take(): Promise<Connection>;
  /** Opens a transaction at READ COMMITTED on a connection of its own. */
  begin(limits: TransactionLimits): Promise<Transaction>;
  /** Runs statements on a reserved connection, which stays out of the pool while it is used at least once a second. */
  kept: Statement;
  /** Reserves the connection of `kept` until `signal` is aborted, even while it is idle. */
  keepUntil(signal: AbortSignal): void;
}>;

/** The `error` event only reports a broken connection, which the next call reports too. */
const ignore = (): void => {};
/** The reserved connection is released after this idle time, because `pool.end()` waits for it. */
const KEPT_MS = 1_500;
const FAIL_TRANSACTION = `do $$ begin raise exception 'the client could not send a statement'; end $$`;

export function connectionsOf(pool: PostgresPool, clock: Clock, limitMs: number): Connections {
  preparePool(pool);
  const timeout = (what: string, ms: number): Error =>
    storeUnavailable(
      `Postgres did not respond within ${ms} ms (${what}). Check the database and the pool size.`,
    );

  const connect = async (): Promise<PostgresClient> => {
    const connecting = pool.connect();
    try {
      return await withTimeLimit(
        clock,
        limitMs,
        () => connecting,
        () => timeout('connect', limitMs),
      );
    } catch (error) {
      // A connection that arrives late goes back to the pool.
      connecting.then((late) => late.release(), ignore);
      throw translate('connect', error);
    }
  };

  const take = async (): Promise<Connection> => {
    const client = await connect();
    client.on?.('error', ignore);
    // Statements are queued, because the caller may not await each one.
    let last: Promise<unknown> = Promise.resolve();
    let open = 0;
    let isOver = false;
    const release = (destroy = false): void => {
      if (isOver) return;
      isOver = true;
      client.off?.('error', ignore);
      client.release(destroy);
      if (!destroy) return;
      destroySocket(client);
      if (open > 0) reaper.abandon(client);
    };
    /** The limit includes the wait behind earlier statements. */
    const inTurn = <Value>(what: string, ms: number, work: () => Promise<Value>): Promise<Value> => {
      open += 1;
      const mine = last
        .then(() => {
          if (isOver) throw storeUnavailable(`The Postgres connection is already closed (${what}).`);
          return work();
        })
        .finally(() => (open -= 1));
      last = mine.catch(ignore);
      const late = (): Error => {
        release(true);
        return timeout(what, ms);
      };
      return withTimeLimit(clock, ms, () => mine, late);
    };
    /** A client-side failure must abort the transaction too. Otherwise a caller that catches it would commit the rest. */
    const ownStatement: PostgresQueries['query'] = async (text, values) => {
      try {
        return await client.query(text, values);
      } catch (error) {
        // The client could not encode a value.
        if (error instanceof TypeError) {
          await client.query(FAIL_TRANSACTION).catch(ignore);
          throw error;
        }
        // It would be as slow the next time, so it counts as the caller's failure.
        if (isTooSlow(error)) throw error;
        const known = translate('a statement', error);
        if (isUnknown(known)) release(true);
        throw known instanceof TransientError && known.code !== 'STORE_REFUSED' ? known : error;
      }
    };
    const ownWithin = (ms: number): PostgresQueries => ({
      query: (text, values) => inTurn('a statement', ms, () => ownStatement(text, values)),
    });
    return {
      release,
      isBusy: () => open > 0,
      ownWithin,
      async query(what, text, values = []) {
        checkParameters(what, values);
        try {
          const { rows } = await inTurn(what, limitMs, () =>
            client.query(tagStatement(client, text), [...values]),
          );
          reaper.retry();
          return rows;
        } catch (error) {
          const known = translate(what, error);
          if (isUnknown(known)) release(true);
          throw known;
        }
      },
    };
  };

  const query: Statement = async (what, text, values) => {
    const connection = await take();
    try {
      return await connection.query(what, text, values);
    } finally {
      connection.release();
    }
  };
  const reaper = backendReaper((text, values) => query('a cleanup', text, values), limitMs, isUnknown);

  let held: Connection | undefined;
  let last: Promise<unknown> = Promise.resolve();
  let cancelReturn = (): void => {};
  const keepers = new Set<AbortSignal>();
  const returnLater = (): void => {
    cancelReturn = clock.after(KEPT_MS, () => {
      for (const signal of keepers) if (signal.aborted) keepers.delete(signal);
      if (keepers.size > 0) return returnLater();
      held?.release();
      held = undefined;
    });
  };
  const onKept = async (what: string, text: string, values?: readonly unknown[]) => {
    cancelReturn();
    held ??= await take();
    try {
      return await held.query(what, text, values);
    } catch (error) {
      if (isUnknown(error)) held = undefined;
      throw error;
    } finally {
      returnLater();
    }
  };
  /** Queues the calls, because a connection runs one statement at a time. */
  const kept: Statement = (what, text, values) => {
    const mine = last.then(() => onKept(what, text, values));
    last = mine.catch(ignore);
    return mine;
  };

  return {
    query,
    take,
    kept,
    begin: async (limits) => beginOn(pool, await take(), limitMs, limits),
    keepUntil: (signal) => void keepers.add(signal),
  };
}

/**
 * Parses a text column that contains JSON. Text is not affected by the type parsers configured on the caller's client.
 */
export function jsonOf<Value>(row: PostgresRow | undefined, column: string): Value {
  const text = row?.[column];
  if (typeof text !== 'string')
    throw new TypeError(
      `The Postgres result has no text column "${column}". Check for a plugin, extension or transform of your client that changes results.`,
    );
  return JSON.parse(text) as Value;
}
