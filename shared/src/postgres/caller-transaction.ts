/**
 * Transactions that the caller opens and ends, with `pg` or with an ORM.
 *
 * After a forgotten `await`, a statement may be sent when its transaction has ended. Some clients pass it on to the pooled
 * connection, where it would commit by itself or join another transaction. The library therefore reads the transaction's
 * ID first, and its later statements have no effect under any other ID.
 */
import { driverErrorOf } from '../core/driver-error.ts';
import { PermanentError, optionError, describedOptionError, TransientError } from '../core/errors.ts';
import { propertyOf } from '../core/format-value.ts';
import type { PostgresQueries, PostgresRow } from './client-types.ts';
import { START_MARKS_SQL } from './savepoint-marks.ts';

/** The open transaction of an ORM, as `send`, `enqueue` and the inbox take it. `Tx` is the ORM's own type. */
export type OrmTransaction<Tx = unknown> = PostgresQueries &
  Readonly<{
    /** The ORM's own transaction object. */
    orm: Tx;
    /** The server's ID of the transaction that was open when the adapter was called. */
    transactionId: Promise<string>;
  }>;

export const TRANSACTION_ID_SQL = 'pg_current_xact_id()::text';

/** An SQL condition: the statement runs in the transaction whose ID is this parameter, or the parameter is null. */
export const sameTransactionSql = (parameter: string): string =>
  `(${parameter}::text is null or ${parameter}::text = pg_current_xact_id_if_assigned()::text)`;

export const transactionOverError = (cause?: unknown): PermanentError =>
  new PermanentError(
    'TRANSACTION_OVER',
    'The transaction has ended or was never begun, so nothing was written. Await the call inside the transaction.',
    { cause },
  );

export const isOrmTransaction = (tx: unknown): tx is OrmTransaction =>
  propertyOf(tx, 'transactionId') instanceof Promise;

/** The names of the methods of an ORM's transaction that can create a savepoint. */
export type OrmMethods = Readonly<{
  /** Passes a nested transaction to a callback. */
  nested: string;
  /** All methods that send the user's own SQL. Omit it if the ORM has other ways to send SQL. */
  raw?: readonly PropertyKey[];
}>;

type OrmInternals = Readonly<{
  /** The object that `methods` describes. */
  orm: unknown;
  /** Like `query`, but it does not wait for the transaction's ID or for an earlier statement. */
  queryNow(text: string, values: unknown[]): Promise<PostgresRow[]>;
  closeConnection?: () => Promise<void>;
  methods?: OrmMethods;
  /** Whether a statement waits while the user streams the rows of a query. */
  hasBlockingCursors?: boolean;
}>;

/** Keyed by `transactionId`, which a copy of an adapter shares. */
const internals = new WeakMap<Promise<string>, OrmInternals>();

export const internalsOf = (tx: OrmTransaction): OrmInternals | undefined => internals.get(tx.transactionId);

/** Runs one statement with `$1` placeholders in the ORM's transaction and returns its rows. */
type OrmQuery = (text: string, values: unknown[]) => Promise<unknown>;

/** Pass `queryInOrder` if a later statement can overtake one of `query`. */
export function ormTransaction<Tx>(
  orm: Tx,
  query: OrmQuery,
  {
    queryInOrder = query,
    ...details
  }: Omit<OrmInternals, 'orm' | 'queryNow'> & { queryInOrder?: OrmQuery } = {},
): OrmTransaction<Tx> {
  const rowsOf = async (text: string, values: unknown[], send = query): Promise<PostgresRow[]> => {
    try {
      return (await send(text, values)) as PostgresRow[];
    } catch (error) {
      throw transactionErrorOf(error);
    }
  };
  const transactionId = rowsOf(`select ${TRANSACTION_ID_SQL} as id, ${START_MARKS_SQL} as mark`, []).then(
    ([row = {}]) => String(Object.values(row)[0]),
  );
  // Every statement waits for the ID and reports this error.
  transactionId.catch(() => {});
  const tx: OrmTransaction<Tx> = {
    orm,
    transactionId,
    async query(text, values = []) {
      await transactionId;
      return { rows: await rowsOf(text, values) };
    },
  };
  internals.set(transactionId, {
    ...details,
    orm,
    queryNow: (text, values) => rowsOf(text, values, queryInOrder),
  });
  return tx;
}

/** For a handler that is still running. Closes the connection if the ORM would accept statements during its ROLLBACK. */
export const disconnect = async (tx: OrmTransaction): Promise<void> => internalsOf(tx)?.closeConnection?.();

/**
 * `driverErrorOf` for a transaction that has begun. Prisma reports P2028 after a forgotten `await`, but also after its own
 * timeout, so a retry may succeed.
 */
export function transactionErrorOf(error: unknown): unknown {
  if (propertyOf(error, 'code') !== 'P2028') return driverErrorOf(error);
  if (propertyOf(propertyOf(error, 'meta'), 'timeout') === undefined)
    return new TransientError('TRANSACTION_OVER', transactionOverError().message, { cause: error });
  const text =
    "Prisma ended the transaction, so nothing was written. Raise the transaction's timeout option.";
  return new TransientError('TRANSACTION_TIMED_OUT', text, { cause: error });
}

const isPool = (tx: unknown): boolean => typeof propertyOf(tx, 'totalCount') === 'number';

/**
 * Like `checkTransaction`, and also throws `TRANSACTION_OVER` for a client of `pg` without BEGIN. Older versions of `pg`
 * do not report a client's status.
 */
export function checkBegunTransaction(tx: unknown, suggestedCall: string): void {
  checkTransaction(tx, suggestedCall);
  if ((tx as { getTransactionStatus?(): unknown }).getTransactionStatus?.() !== 'I') return;
  const text = 'The client has no open transaction, so a rollback would not undo the write.';
  throw new PermanentError('TRANSACTION_OVER', `${text} Await BEGIN first, or use ${suggestedCall}.`);
}

/** Throws ConfigError unless `tx` can be a transaction. `suggestedCall` names the call to use with a pool. */
export function checkTransaction(tx: unknown, suggestedCall: string): void {
  if (isPool(tx))
    throw describedOptionError(
      'tx',
      'a pool, whose statements a rollback does not undo',
      `a transaction. Use ${suggestedCall}`,
    );
  // Knex and TypeORM have a `query` method with another meaning.
  const isOrm = ['queryBuilder', 'createQueryBuilder', 'startTransaction'].some(
    (method) => propertyOf(tx, method) !== undefined,
  );
  if (isOrm || typeof propertyOf(tx, 'query') !== 'function') {
    const adapterHint = 'an adapter from pubsub-guarantees/orm, such as fromPrisma(tx)';
    throw optionError('tx', tx, `a transaction of pg, or an ORM's transaction in ${adapterHint}`);
  }
}
