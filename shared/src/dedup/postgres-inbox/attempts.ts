/**
 * One attempt of the inbox: a transaction in which the handler runs and the record is written last. Either the library
 * opens the transaction on the pool, or the user's ORM opens it.
 */
import { randomUUID } from 'node:crypto';
import { ConfigError, refused, refusedAs, textOf, TransientError } from '../../core/errors.ts';
import type { PostgresOutbox } from '../../outbox/postgres/index.ts';
import { lowerLimitSql } from '../../postgres/begin.ts';
import { driverErrorOf, isOrmTransaction, type OrmTransaction } from '../../postgres/caller-transaction.ts';
import type { Connections, Statement } from '../../postgres/connection.ts';
import { isCausedBy, isConflict, mayRunAgain, translate } from '../../postgres/errors.ts';
import { lendTransaction } from '../../postgres/lent-transaction.ts';
import { asQueries, statementIn } from '../../postgres/statements.ts';
import type { PostgresTransaction } from '../../postgres/transaction.ts';
import type { Completion, InboxStore } from '../inbox/store.ts';
import { completionStatement } from './documents.ts';

/** Opens a transaction of the ORM, calls `run` with its adapter, and returns the result of `run` after the commit. */
export type OpenOrmTransaction<Tx> = (
  run: <Own>(tx: OrmTransaction<Own>) => Promise<OrmTransaction<Own>>,
) => PromiseLike<OrmTransaction<Tx>>;

type AttemptPorts = Readonly<{
  /** The quoted schema. */
  schema: string;
  outbox: PostgresOutbox;
  /** The server's limit for each statement and each idle period. */
  timeoutMs: number;
}>;

/** A setting that exists only in the inbox's transaction. */
const MARK = 'pubsub_guarantees.inbox';
const ABORT = `do $$ begin raise exception 'the inbox has abandoned this handler'; end $$`;

/** Marks an error after which the transaction may be retried. */
export class Again extends Error {
  readonly reason: TransientError;

  constructor(reason: TransientError) {
    super(reason.message, { cause: reason });
    this.reason = reason;
  }
}

export function attemptOnPool(
  ports: AttemptPorts,
  connections: Pick<Connections, 'begin'>,
): InboxStore<PostgresTransaction>['transact'] {
  return async (attempt) => {
    const mark = randomUUID();
    const transaction = await connections
      .begin({ timeoutMs: ports.timeoutMs, setup: `set local ${MARK} = '${mark}'` })
      .catch((error: unknown) => Promise.reject(orAgain(error)));
    const inner = lendTransaction(transaction.own);
    try {
      const completion = await attempt(inner.tx).catch((error: unknown) => {
        const cause = inner.failure();
        throw mayRunAgain(cause) && isCausedBy(error, cause) ? new Again(cause) : error;
      });
      inner.close();
      inner.assertNoneRefused();
      try {
        await complete(ports, transaction.query, completion, mark, `, ${transaction.shortenIdleSql}`);
        await transaction.commit();
      } catch (error) {
        throw commitFailure(error, inner.failure());
      }
    } finally {
      inner.close();
      await transaction.rollback();
    }
  };
}

/** The caller limits the wait for BEGIN, the record and COMMIT, as it does for every store. */
export function attemptInOrm<Tx>(
  ports: AttemptPorts,
  open: OpenOrmTransaction<Tx>,
): InboxStore<Tx>['transact'] {
  const limits = ['statement_timeout', 'idle_in_transaction_session_timeout'].map(
    (name, index) => `${lowerLimitSql(name, ports.timeoutMs)} as limit${index}`,
  );
  const setup = `select set_config('${MARK}', $1, true) as mark, ${limits.join(', ')}`;

  return async (attempt, runningHandler) => {
    const mark = randomUUID();
    const abandoned = Promise.withResolvers<never>();
    let phase = 'begin' as 'begin' | 'handler' | 'commit';
    const run = async <Own>(tx: OrmTransaction<Own>): Promise<OrmTransaction<Own>> => {
      if (!isOrmTransaction(tx))
        throw refused('The argument of run', tx, 'an adapter, such as fromPrisma(tx)');
      const query: Statement = (what, text, values) => statementIn(tx, what, text, values);
      await query('begin', setup, [mark]);
      phase = 'handler';
      const completion = await attempt(tx.orm as unknown as Tx).catch(async (error: unknown) => {
        const handler = runningHandler?.();
        if (handler !== undefined) {
          // After a rollback, some ORMs would send the handler's next statements to the pooled connection. An aborted
          // transaction releases its locks and rejects them, so it stays open until the handler ends.
          abandoned.reject(error);
          await Promise.allSettled([tx.query(ABORT), handler]);
        }
        throw error;
      });
      phase = 'commit';
      await complete(ports, query, completion, mark);
      return tx;
    };
    try {
      const result = await Promise.race([open(run), abandoned.promise]);
      if (!isOrmTransaction(result))
        throw refusedAs(
          'transaction',
          'a function that drops the result of run',
          'a function that returns it',
        );
    } catch (error) {
      const cause = driverErrorOf(error);
      if (phase === 'begin') throw orAgain(translate('begin', cause));
      if (phase === 'commit') throw commitFailure(cause);
      throw isConflict(cause) ? orAgain(translate('a statement', cause)) : error;
    }
  };
}

/** Marks the record as done and writes the outgoing messages. `returning` holds more expressions to evaluate. */
async function complete(
  { schema, outbox }: AttemptPorts,
  query: Statement,
  { held, rows }: Completion,
  mark: string,
  returning = '',
): Promise<void> {
  const { key, owner, leaseMs } = held.request;
  const text = completionStatement(schema, MARK) + returning;
  const done = await query('a completion', text, [key, held.revision, owner, mark]);
  if (done.length === 0) {
    const why =
      'Could not commit, because the claim has changed or the handler ended the transaction itself.';
    throw new TransientError('TRANSACTION_REFUSED', why);
  }
  if (rows.length === 0) return;
  const tx = asQueries(query, 'rows');
  outbox.writeSlot(tx, { rows, lease: { owner, leaseMs } });
  await outbox.written(tx);
}

/** In an aborted transaction every statement fails, so the handler's earlier failure is the better explanation. */
function commitFailure(error: unknown, earlier?: unknown): Error {
  const known = translate('a commit', error);
  if (known instanceof ConfigError || isRefusal(known)) return known;
  const cause = mayRunAgain(known) ? known : (earlier ?? known);
  if (mayRunAgain(cause)) return new Again(cause);
  return new TransientError('TRANSACTION_REFUSED', textOf(cause), { cause });
}

const isRefusal = (error: unknown): boolean =>
  error instanceof TransientError && error.code === 'TRANSACTION_REFUSED';

const orAgain = (error: unknown): unknown => (mayRunAgain(error) ? new Again(error) : error);
