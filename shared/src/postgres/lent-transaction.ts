/**
 * The transaction that a caller's code is given: one connection between the library's BEGIN and COMMIT. Its end is the
 * library's alone, because what a handler commits by itself would be an effect without its record.
 *
 * Query builders begin transactions of their own on what they are given: those become savepoints, and what they write
 * counts with the library's commit. One at a time: two that overlap on one connection would end each other's savepoints.
 */
import { ConfigError, PermanentError } from '../core/errors.ts';
import type { PostgresQueries } from './connection.ts';

export type LentTransaction = Readonly<{
  tx: PostgresQueries;
  /** The latest of its statements' errors, whether the handler has seen it or not. */
  failure(): unknown;
  /** Throws the `TRANSACTION_HELD` that a statement was refused with, whether the handler has seen it or not. */
  assertNoneRefused(): void;
  /** Statements that come later are refused (`TRANSACTION_OVER`), or each would be a commit of its own. */
  close(): void;
}>;

const COMMENTS = String.raw`(?:\s|--[^\n]*(?:\n|$)|/\*(?:[^*]|\*(?!/))*\*/)*`;
const of = (words: string): RegExp => new RegExp(`^${COMMENTS}${words}${COMMENTS};?${COMMENTS}$`, 'i');

/** Without a mode of its own: a savepoint has that of its transaction. */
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
    const accepted = 'a plain BEGIN and its end, one pair after the other';
    refusal ??= new ConfigError(
      'TRANSACTION_HELD',
      `the transaction is the library's, and a handler sent ${said}; accepted: ${accepted}`,
    );
    throw refusal;
  };

  return {
    tx: {
      // Libraries give an object with a text in place of the text, as `pg` has it.
      async query(given: unknown, ...rest: [values?: unknown[]]) {
        try {
          if (isOver) throw new PermanentError('TRANSACTION_OVER', 'the transaction has ended');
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
