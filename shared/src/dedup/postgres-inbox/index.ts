/**
 * The inbox in Postgres: what a handler writes through its transaction, the record that the message is done, and the rows of
 * the outbox are one commit. The record is written last and under the revision that its holder has seen, so no lock on it
 * is held while the handler runs; a delivery that took the claim over has changed the revision, and the commit is refused.
 *
 * A crash at any point leaves all of it or nothing. A commit whose outcome is not known is asked for; what arrives later
 * waits for the row of its record, and finds another revision.
 */
import { type Growth, pauseAfter } from '../../async/backoff.ts';
import { type Clock, sleep, systemClock } from '../../core/clock.ts';
import { type Duration, toMilliseconds } from '../../core/duration.ts';
import { consoleLog, type Log } from '../../core/log.ts';
import {
  callable,
  checkOptions,
  clock as aClock,
  durationFrom,
  log as aLog,
  port,
  required,
  whole,
} from '../../core/options.ts';
import type { PostgresOutbox } from '../../outbox/postgres/index.ts';
import { type DeletesExpired, expiryCleanup } from '../../postgres/cleanup.ts';
import type { PostgresPool, Statement } from '../../postgres/connection.ts';
import { isSerializationFailure } from '../../postgres/errors.ts';
import { migrateStore, type MigrateStoreOptions } from '../../postgres/migrations.ts';
import { checkIdentifier, quote } from '../../postgres/names.ts';
import { checkPool } from '../../postgres/pool.ts';
import { openSchema } from '../../postgres/schema.ts';
import type { PostgresTransaction } from '../../postgres/transaction.ts';
import { documentInbox } from '../inbox/documents.ts';
import type { InboxStore } from '../inbox/store.ts';
import { Again, attemptInOrm, attemptOnPool, type OpenOrmTransaction } from './attempts.ts';
import { postgresDocuments, tidyStatement } from './documents.ts';
import { INBOX_TABLES, INBOX_VERSION } from './tables.ts';

export { inTransaction, type PostgresTransaction } from '../../postgres/transaction.ts';

export type PostgresInboxOptions = Readonly<{
  /**
   * Where outgoing messages wait: `postgresOutbox(pool, { projectId })`, over the same database. One relay over it serves
   * both. Required.
   */
  outbox: PostgresOutbox;
  /** Where the table is (default `inbox`). */
  schema?: string;
  /** Bound on each operation but the transaction, with all its calls (default `5s`, at least `1ms`). */
  callTimeout?: Duration;
  /**
   * How long one attempt, and so one call of the handler, may take: default `60s`, `1ms` to `1h`. An open transaction keeps
   * vacuum from removing what has died since, in every table; what takes longer is a job.
   */
  attemptTimeout?: Duration;
  /** How often a transaction is begun at most, the first time included (default 5, at least 1). */
  maxAttempts?: number;
  /** Default: the machine's. */
  clock?: Clock;
  /** Default: warnings and errors as JSON lines on standard error. */
  log?: Log;
}>;

/** The options of an inbox whose handlers write through an ORM. `Tx` is the type of the ORM's transaction. */
export type OrmInboxOptions<Tx> = PostgresInboxOptions &
  Readonly<{
    /**
     * Opens a transaction of your ORM, which the handler gets as `context.transaction`. The ORM must use the same database
     * as the pool. Default: a transaction of `pg` on the pool.
     */
    transaction: OpenOrmTransaction<Tx>;
  }>;

/** The store that `postgresInbox` makes for `inbox`. */
export type PostgresInbox = InboxStore<PostgresTransaction> &
  Readonly<{
    /** Another name for `deleteExpired`. */
    tidy(): Promise<number>;
  }>;

const PAUSES: Growth = { minMs: 50, maxMs: 2_000 };
/** A single statement runs at the database's default isolation, where a lost race fails it: it is sent so often at most. */
const SENDS = 3;

/**
 * Makes the table of the inbox, or brings it to this version. Any number of processes at once. Rejects with
 * STORE_UNAVAILABLE.
 *
 * @example
 * await migrateInbox(new Pool(), { schema: 'inbox', grants: ['worker'] });
 */
export async function migrateInbox(pool: PostgresPool, options: MigrateStoreOptions = {}): Promise<void> {
  await migrateStore(pool, options, INBOX_TABLES);
}

/**
 * A store for `inbox` that writes its record in your ORM's transaction. Use READ COMMITTED.
 *
 * @example
 * const store = postgresInbox(pool, {
 *   outbox: postgresOutbox(pool, { projectId: 'shop' }),
 *   transaction: (run) => prisma.$transaction((tx) => run(fromPrisma(tx))),
 * });
 */
export function postgresInbox<Tx>(
  pool: PostgresPool,
  options: OrmInboxOptions<Tx>,
): InboxStore<Tx> & Pick<PostgresInbox, 'tidy'> & DeletesExpired;
/**
 * A store for `inbox`. The pool stays the caller's, and needs a connection for each handler that runs at once, and one more.
 * Throws ConfigError for an option that is not valid.
 *
 * The transaction is at READ COMMITTED: what a handler reads and then changes it reads `for update`. One that Postgres ends
 * because of others (a deadlock, a lock that is not to be had) is run again.
 *
 * @example
 * const store = postgresInbox(pool, { outbox: postgresOutbox(pool, { projectId: 'shop' }) });
 * const handler = inbox(store, { publisher })(async (message, { transaction }) => {
 *   await transaction.query('update account set balance = balance + 10 where id = $1', [message.attributes['account']]);
 *   return ack('handled', [{ topic: 'deposited', data: message.data, attributes: {} }]);
 * });
 */
export function postgresInbox(
  pool: PostgresPool,
  options: PostgresInboxOptions,
): PostgresInbox & DeletesExpired;
export function postgresInbox<Tx>(
  pool: PostgresPool,
  options: PostgresInboxOptions & Partial<OrmInboxOptions<Tx>>,
): InboxStore<Tx> & Pick<PostgresInbox, 'tidy'> & DeletesExpired {
  checkPool(pool);
  checkOptions<typeof options>(options, {
    outbox: required(
      port(
        ['writeSlot', 'written'],
        'an outbox in Postgres, for example postgresOutbox(pool, { projectId })',
      ),
    ),
    transaction: callable,
    schema: checkIdentifier,
    callTimeout: durationFrom('1ms'),
    attemptTimeout: durationFrom('1ms', '1h'),
    maxAttempts: whole(1),
    clock: aClock,
    log: aLog,
  });
  const { defaultSchema, table } = INBOX_TABLES;
  const {
    outbox,
    schema = defaultSchema,
    maxAttempts = 5,
    clock = systemClock(),
    log = consoleLog(),
  } = options;
  const { callTimeout = '5s', attemptTimeout = '60s' } = options;
  const limitMs = toMilliseconds(callTimeout, 'callTimeout');
  const transactionMs = toMilliseconds(attemptTimeout, 'attemptTimeout');
  const s = quote(schema);
  const connections = openSchema(pool, clock, limitMs, { schema, table, oldest: 1, current: INBOX_VERSION });

  const guarded =
    (statement: Statement): Statement =>
    async (what, text, values) => {
      for (let number = 1; ; number += 1) {
        try {
          return await statement(what, text, values);
        } catch (error) {
          if (!isSerializationFailure(error) || number === SENDS) throw error;
        }
      }
    };
  const query = guarded(connections.query);
  const documents = postgresDocuments({ schema: s, query, kept: guarded(connections.kept) });

  const ports = { schema: s, outbox, timeoutMs: transactionMs + limitMs };
  // Without the option, `Tx` is `PostgresTransaction`.
  const once =
    options.transaction === undefined
      ? (attemptOnPool(ports, connections) as InboxStore<Tx>['transact'])
      : attemptInOrm(ports, options.transaction);

  const cleanup = expiryCleanup({
    query,
    clock,
    log,
    event: 'inbox_tidy_failed',
    statements: [tidyStatement(s)],
  });
  const transact: InboxStore<Tx>['transact'] = async (attempt, runningHandler) => {
    await connections.version();
    for (let number = 1; ; number += 1) {
      try {
        return await once(attempt, runningHandler);
      } catch (error) {
        if (!(error instanceof Again)) throw error;
        if (number >= maxAttempts) throw error.reason;
      }
      await sleep(clock, pauseAfter(number, PAUSES) * (0.5 + Math.random() / 2));
    }
  };
  const { maxMessageBytes } = outbox;
  const store = documentInbox(
    { ...documents, transactionMs, maxMessageBytes, outbox, transact },
    clock,
    limitMs,
  );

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
