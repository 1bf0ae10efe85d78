/**
 * Watches the user's Postgres transaction for savepoints. An effect needs a mark, which costs a statement, only if a
 * savepoint may be open.
 */
import { internalsOf, isOrmTransaction, type OrmMethods } from '../postgres/caller-transaction.ts';
import { translateError } from '../postgres/errors.ts';
import { savepointCountOf } from '../postgres/handler-transaction.ts';
import { SavepointMarks } from '../postgres/savepoint-marks.ts';
import { statementIn } from '../postgres/statements.ts';
import type { PostgresTransaction } from '../postgres/transaction.ts';
import type { Savepoints } from './database.ts';

/** Settles like `work`, after the marks that `work` has added. */
type AfterMarks = <Result>(work: Promise<Result>) => Promise<Result>;

type WatchedTransaction = Readonly<{
  /** The object for the user's code. */
  transaction: object;
  savepoints: Savepoints;
  /** Wrap the user's code in it. An ORM could send a mark that outlasts the transaction to another transaction. */
  afterMarks: AfterMarks;
}>;

type Watcher = Readonly<{ transaction: object; needsMark(transaction: object): boolean }>;

const outerTransactions = new WeakMap<object, object>();

/** Returns the object that the callback received, if `transaction` is an ORM's other object for the same transaction. */
export const outerTransactionOf = (transaction: object): object =>
  outerTransactions.get(transaction) ?? transaction;

export function watchSavepoints(tx: PostgresTransaction): WatchedTransaction {
  const { queryNow, orm, methods, hasBlockingCursors } = (isOrmTransaction(tx) && internalsOf(tx)) || {};
  const marks = new SavepointMarks(
    (text, values) =>
      queryNow?.(text, values).catch((error: unknown) => Promise.reject(translateError('a mark', error))) ??
      statementIn(tx, 'a mark', text, values),
  );
  const afterMarks: AfterMarks = async (work) => {
    try {
      return await work;
    } finally {
      await marks.settled();
    }
  };
  const { transaction, needsMark } = isOrmTransaction(tx)
    ? watchOrm(tx.orm as object, tx.orm === orm ? methods : undefined, afterMarks)
    : watchStatements(tx);
  return {
    transaction,
    afterMarks,
    savepoints: {
      mark: (index, given) => {
        if (!needsMark(given)) return undefined;
        return hasBlockingCursors ? marks.addWithoutBlocking(index) : marks.add(index);
      },
      findWithdrawn: () => marks.findWithdrawn(),
    },
  };
}

function watchStatements(tx: PostgresTransaction): Watcher {
  // A saga step starts inside the library's own savepoint.
  const initialCount = savepointCountOf(tx);
  return { transaction: tx, needsMark: () => savepointCountOf(tx) > initialCount };
}

/** An ORM's statements are not visible here, so a proxy reports the use of each method that can create a savepoint. */
function watchOrm(orm: object, methods: OrmMethods | undefined, afterMarks: AfterMarks): Watcher {
  if (methods === undefined) return { transaction: orm, needsMark: () => true };
  const { nested, raw } = methods;
  let mayHaveSavepoint = raw === undefined;
  const watch = (target: object): object =>
    new Proxy(target, {
      get(_, name) {
        const value: unknown = Reflect.get(target, name);
        mayHaveSavepoint ||= name === nested || raw?.includes(name) === true;
        if (name !== nested || typeof value !== 'function') return value;
        // Prisma sends the start and the end of a savepoint ahead of statements that were not awaited.
        return (...args: unknown[]) =>
          afterMarks(Promise.resolve()).then((): unknown =>
            Reflect.apply(value, target, args.map(watchCallback)),
          );
      },
    });
  const watchCallback = (callback: unknown): unknown =>
    typeof callback !== 'function'
      ? callback
      : (nestedOrm: object): unknown => {
          const nestedTransaction = watch(nestedOrm);
          outerTransactions.set(nestedTransaction, transaction);
          const result: unknown = Reflect.apply(callback, undefined, [nestedTransaction]);
          return result instanceof Promise ? afterMarks(result) : result;
        };
  const transaction = watch(orm);
  outerTransactions.set(orm, transaction);
  // A framework that keeps the ORM's own object can create savepoints without the proxy.
  return { transaction, needsMark: (given) => mayHaveSavepoint || given === orm };
}
