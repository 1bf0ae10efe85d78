/**
 * The transaction object that a handler receives. Only the library may end the transaction, because a handler that
 * committed by itself would save its writes without the record that the message is done.
 *
 * Query builders send their own BEGIN and COMMIT, which become a savepoint here. Only one such nested transaction may
 * be open at a time, because overlapping ones would end each other's savepoints.
 */
import { ConfigError, PermanentError } from '../core/errors.ts';
import type { PostgresQueries } from './connection.ts';

export type HandlerTransaction = Readonly<{
  tx: PostgresQueries;
  /** Returns the last error of a statement, even if the handler caught it. */
  failure(): unknown;
  /** Throws `TRANSACTION_HELD` if a statement was rejected with it, even if the handler caught the error. */
  assertNoneRejected(): void;
  /** Rejects later statements with `TRANSACTION_OVER`. Otherwise each would commit by itself. */
  close(): void;
}>;

const SQL_COMMENTS_PATTERN = String.raw`(?:\s|--[^\n]*(?:\n|$)|/\*(?:[^*]|\*(?!/))*\*/)*`;
const statementPattern = (keywords: string): RegExp =>
  new RegExp(`^${SQL_COMMENTS_PATTERN}${keywords}${SQL_COMMENTS_PATTERN};?${SQL_COMMENTS_PATTERN}$`, 'i');

/** Matches only a BEGIN without options, because a savepoint cannot have its own isolation level. */
const BEGIN_PATTERN = statementPattern(String.raw`(?:begin(?:\s+(?:work|transaction))?|start\s+transaction)`);
const COMMIT_PATTERN = statementPattern(String.raw`(?:commit|end)(?:\s+(?:work|transaction))?`);
const ROLLBACK_PATTERN = statementPattern(String.raw`(?:rollback|abort)(?:\s+(?:work|transaction))?`);
const TRANSACTION_CONTROL_PATTERN = new RegExp(
  `^${SQL_COMMENTS_PATTERN}(?:begin|start\\s+transaction|commit|end|abort|prepare\\s+transaction|rollback(?!\\s+(?:(?:work|transaction)\\s+)?to\\b))\\b`,
  'i',
);

const openTransactions = new WeakSet<object>();

/** Such a transaction rejects a late statement by itself, so a statement need not check the transaction's ID. */
export const isOpenHandlerTransaction = (tx: object): boolean => openTransactions.has(tx);

const savepointCounts = new WeakMap<object, number>();

/** The number of statements that may have created a savepoint. The word can also be in a comment or a literal. */
export const savepointCountOf = (tx: object): number => savepointCounts.get(tx) ?? 0;

export function createHandlerTransaction(queries: PostgresQueries): HandlerTransaction {
  let lastError: unknown;
  let controlError: ConfigError | undefined;
  let isNested = false;

  const toSavepointSql = (text: string): string => {
    if (!TRANSACTION_CONTROL_PATTERN.test(text)) return text;
    if (!isNested && BEGIN_PATTERN.test(text)) {
      isNested = true;
      return 'savepoint lent';
    }
    if (isNested && (COMMIT_PATTERN.test(text) || ROLLBACK_PATTERN.test(text))) {
      isNested = false;
      return `${COMMIT_PATTERN.test(text) ? 'release' : 'rollback to'} savepoint lent`;
    }
    const excerpt = JSON.stringify(text.slice(0, 40));
    controlError ??= new ConfigError(
      'TRANSACTION_HELD',
      `The handler sent ${excerpt}, but the library controls this transaction. You can only nest one plain BEGIN with its COMMIT or ROLLBACK at a time.`,
    );
    throw controlError;
  };

  const rewriteAndCount = (text: string): string => {
    const sql = toSavepointSql(text);
    if (/savepoint/i.test(sql)) savepointCounts.set(tx, savepointCountOf(tx) + 1);
    return sql;
  };

  const tx: PostgresQueries = {
    // Like `pg`, this also accepts a query object with a `text` property.
    async query(statement: unknown, ...rest: [values?: unknown[]]) {
      try {
        if (!openTransactions.has(tx))
          throw new PermanentError(
            'TRANSACTION_OVER',
            'The transaction has ended. Await every query before your function returns.',
          );
        return await queries.query(statementOf(statement, rewriteAndCount) as string, ...rest);
      } catch (error) {
        lastError = error;
        throw error;
      }
    },
  };
  openTransactions.add(tx);
  return {
    tx,
    failure: () => lastError,
    assertNoneRejected() {
      if (controlError !== undefined) throw controlError;
    },
    close: () => void openTransactions.delete(tx),
  };
}

function statementOf(statement: unknown, rewrite: (text: string) => string): unknown {
  if (typeof statement === 'string') return rewrite(statement);
  if (typeof statement !== 'object' || statement === null || !('text' in statement)) return statement;
  const { text } = statement;
  return typeof text === 'string' ? { ...statement, text: rewrite(text) } : statement;
}
