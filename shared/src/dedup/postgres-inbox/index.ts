/**
 * The inbox in Postgres: what a handler writes through its transaction, the record that the message is done, and the rows of
 * the outbox are one commit. The record is written last and under the revision that its holder has seen, so no lock on it
 * is held while the handler runs; a delivery that took the claim over has changed the revision, and the commit is refused.
 *
 * A crash at any point leaves all of it or nothing. A commit whose outcome is not known is asked for; what arrives later
 * waits for the row of its record, and finds another revision.
 */
import { randomUUID } from 'node:crypto';
import { type Growth, pauseAfter } from '../../async/backoff.ts';
import { type Clock, sleep, systemClock } from '../../core/clock.ts';
import { type Duration, toMilliseconds } from '../../core/duration.ts';
import { ConfigError, textOf, TransientError } from '../../core/errors.ts';
import { consoleLog, type Log } from '../../core/log.ts';
import {
  checkOptions,
  clock as aClock,
  durationFrom,
  log as aLog,
  port,
  required,
  whole,
} from '../../core/options.ts';
import type { PostgresOutbox } from '../../outbox/postgres/index.ts';
import { expiryCleanup } from '../../postgres/cleanup.ts';
import type { PostgresPool, Statement } from '../../postgres/connection.ts';
import { isCausedBy, isSerializationFailure, mayRunAgain, translate } from '../../postgres/errors.ts';
import { lendTransaction } from '../../postgres/lent-transaction.ts';
import { migrateStore, type MigrateStoreOptions } from '../../postgres/migrations.ts';
import { checkIdentifier, quote } from '../../postgres/names.ts';
import { checkPool } from '../../postgres/pool.ts';
import { openSchema } from '../../postgres/schema.ts';
import { asQueries } from '../../postgres/statements.ts';
import type { PostgresTransaction } from '../../postgres/transaction.ts';
import { documentInbox } from '../inbox/documents.ts';
import type { Completion, InboxStore } from '../inbox/store.ts';
import { completionStatement, postgresDocuments, tidyStatement } from './documents.ts';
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

/** The store that `postgresInbox` makes for `inbox`. */
export type PostgresInbox = InboxStore<PostgresTransaction> &
  Readonly<{
    /**
     * Deletes all expired rows in batches and returns their number. The store also does this by itself, so you need it
     * only to clear a large backlog. Any number of processes may call it at once.
     */
    tidy(): Promise<number>;
  }>;

const PAUSES: Growth = { minMs: 50, maxMs: 2_000 };
/** A single statement runs at the database's default isolation, where a lost race fails it: it is sent so often at most. */
const SENDS = 3;
/** Of the transaction alone: it is gone with it. */
const MARK = 'pubsub_guarantees.inbox';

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

/** The transaction may be begun again, for as long as attempts are left. */
class Again extends Error {
  readonly reason: TransientError;

  constructor(reason: TransientError) {
    super(reason.message, { cause: reason });
    this.reason = reason;
  }
}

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
export function postgresInbox(pool: PostgresPool, options: PostgresInboxOptions): PostgresInbox {
  checkPool(pool);
  checkOptions<PostgresInboxOptions>(options, {
    outbox: required(
      port(
        ['writeSlot', 'written'],
        'an outbox in Postgres, for example postgresOutbox(pool, { projectId })',
      ),
    ),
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

  const once = async (attempt: (transaction: PostgresTransaction) => Promise<Completion>): Promise<void> => {
    const mark = randomUUID();
    const transaction = await connections
      .begin({ timeoutMs: transactionMs + limitMs, setup: `set local ${MARK} = '${mark}'` })
      .catch(orAgain);
    const inner = lendTransaction(transaction.own);
    const ended = (error: unknown): Error => {
      const known = translate('a commit', error);
      if (known instanceof ConfigError || isRefusal(known)) return known;
      // In a transaction that has failed every statement fails: what it failed of is said.
      const cause = mayRunAgain(known) ? known : (inner.failure() ?? known);
      if (mayRunAgain(cause)) return new Again(cause);
      return new TransientError('TRANSACTION_REFUSED', textOf(cause), { cause });
    };
    try {
      const { held, rows } = await attempted(() => attempt(inner.tx), inner.failure);
      inner.close();
      inner.assertNoneRefused();
      try {
        const { key, owner, leaseMs } = held.request;
        const complete = `${completionStatement(s, MARK)}, ${transaction.shortenIdleSql}`;
        const done = await transaction.query('a completion', complete, [key, held.revision, owner, mark]);
        if (done.length === 0) throw refusal();
        if (rows.length > 0) {
          const tx = asQueries(transaction.query, 'rows');
          outbox.writeSlot(tx, { rows, lease: { owner, leaseMs } });
          await outbox.written(tx);
        }
        await transaction.commit();
      } catch (error) {
        throw ended(error);
      }
    } finally {
      inner.close();
      await transaction.rollback();
    }
  };

  const cleanup = expiryCleanup({
    query,
    clock,
    log,
    event: 'inbox_tidy_failed',
    statements: [tidyStatement(s)],
  });
  const transact: PostgresInbox['transact'] = async (attempt) => {
    await connections.version();
    for (let number = 1; ; number += 1) {
      try {
        return await once(attempt);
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
    tidy: cleanup.tidy,
  };
}

const refusal = (): TransientError =>
  new TransientError(
    'TRANSACTION_REFUSED',
    'the claim has another revision, or the handler has ended the transaction',
  );
const isRefusal = (error: unknown): boolean =>
  error instanceof TransientError && error.code === 'TRANSACTION_REFUSED';

function orAgain(error: unknown): never {
  throw mayRunAgain(error) ? new Again(error) : error;
}

/** What the attempt throws comes back as it is, unless it is about others that were in the way of its transaction. */
async function attempted(attempt: () => Promise<Completion>, failure: () => unknown): Promise<Completion> {
  try {
    return await attempt();
  } catch (error) {
    const cause = failure();
    throw mayRunAgain(cause) && isCausedBy(error, cause) ? new Again(cause) : error;
  }
}
