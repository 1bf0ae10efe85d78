/**
 * The transaction object that a handler receives. Only the library may end the transaction, because a handler that
 * committed by itself would save its writes without the record that the message is done.
 *
 * Query builders send their own BEGIN and COMMIT, which become a savepoint here. Only one such nested transaction may
 * be open at a time, because overlapping ones would end each other's savepoints.
 */
import { ConfigError, PermanentError } from '../core/errors.ts';
import type { PostgresQueries } from './connection.ts';

export type LentTransaction = Readonly<{
  tx: PostgresQueries;
  /** Returns the last error of a statement, even if the handler caught it. */
  failure(): unknown;
  /** Throws `TRANSACTION_HELD` if a statement was rejected with it, even if the handler caught the error. */
  assertNoneRefused(): void;
  /** Rejects later statements with `TRANSACTION_OVER`. Otherwise each would commit by itself. */
  close(): void;
}>;

const COMMENTS = String.raw`(?:\s|--[^\n]*(?:\n|$)|/\*(?:[^*]|\*(?!/))*\*/)*`;
const of = (words: string): RegExp => new RegExp(`^${COMMENTS}${words}${COMMENTS};?${COMMENTS}$`, 'i');

/** Matches only a BEGIN without options, because a savepoint cannot have its own isolation level. */
const BEGIN = of(String.raw`(?:begin(?:\s+(?:work|transaction))?|start\s+transaction)`);
const COMMIT = of(String.raw`(?:commit|end)(?:\s+(?:work|transaction))?`);
const ROLLBACK = of(String.raw`(?:rollback|abort)(?:\s+(?:work|transaction))?`);
const CONTROL = new RegExp(
  `^${COMMENTS}(?:begin|start\\s+transaction|commit|end|abort|prepare\\s+transaction|rollback(?!\\s+(?:(?:work|transaction)\\s+)?to\\b))\\b`,
  'i',
);

export function lendTransaction(own: PostgresQueries): LentTransaction {
  let isOver = false;
  let failure: unknown;
  let refusal: ConfigError | undefined;
  let isNested = false;

  const nested = (text: string): string => {
    if (!CONTROL.test(text)) return text;
    if (!isNested && BEGIN.test(text)) {
      isNested = true;
      return 'savepoint lent';
    }
    if (isNested && (COMMIT.test(text) || ROLLBACK.test(text))) {
      isNested = false;
      return `${COMMIT.test(text) ? 'release' : 'rollback to'} savepoint lent`;
    }
    const said = JSON.stringify(text.slice(0, 40));
    refusal ??= new ConfigError(
      'TRANSACTION_HELD',
      `The handler sent ${said}, but the library controls this transaction. You can only nest one plain BEGIN with its COMMIT or ROLLBACK at a time.`,
    );
    throw refusal;
  };

  return {
    tx: {
      // Like `pg`, this also accepts a query object with a `text` property.
      async query(given: unknown, ...rest: [values?: unknown[]]) {
        try {
          if (isOver)
            throw new PermanentError(
              'TRANSACTION_OVER',
              'The transaction has ended. Await every query before your function returns.',
            );
          return await own.query(statementOf(given, nested) as string, ...rest);
        } catch (error) {
          failure = error;
          throw error;
        }
      },
    },
    failure: () => failure,
    assertNoneRefused() {
      if (refusal !== undefined) throw refusal;
    },
    close: () => void (isOver = true),
  };
}

function statementOf(given: unknown, nested: (text: string) => string): unknown {
  if (typeof given === 'string') return nested(given);
  if (typeof given !== 'object' || given === null || !('text' in given)) return given;
  const { text } = given;
  return typeof text === 'string' ? { ...given, text: nested(text) } : given;
}
