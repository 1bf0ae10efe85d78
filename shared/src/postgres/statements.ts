/**
 * Statements of a store in a transaction that is another's: read under a lock that holds until its end, and written in the
 * order in which they are sent.
 */
import type { OrmTransaction } from './caller-transaction.ts';
import { jsonOf, type PostgresRow, type Statement } from './connection.ts';
import { translate } from './errors.ts';
import { checkParameters } from './text.ts';
import type { PostgresTransaction } from './transaction.ts';

/** With the errors of this library. */
export async function statementIn(
  tx: PostgresTransaction,
  what: string,
  text: string,
  values: readonly unknown[] = [],
): Promise<readonly PostgresRow[]> {
  checkParameters(what, values);
  try {
    return (await tx.query(text, [...values])).rows;
  } catch (error) {
    throw translate(what, error);
  }
}

export const transactionIdOf = (tx: OrmTransaction): Promise<string> =>
  tx.transactionId.catch((error: unknown) => Promise.reject(translate('the transaction', error)));

/** Lets code that expects a transaction run its statements under the library's call timeout. */
export const asQueries = (query: Statement, what: string): PostgresTransaction => ({
  query: async (text, values) => ({ rows: [...(await query(what, text, values))] }),
});

/** Not waited for: an error fails the transaction's next statement, and so its commit. */
export function sendIn(tx: PostgresTransaction, text: string, values: readonly unknown[]): void {
  checkParameters('a write', values);
  tx.query(text, [...values]).catch(() => {});
}

export type LockedRead = Readonly<{
  what: string;
  /** One column, `answer`, which is a JSON text; one table, whose row `$1` names. */
  text: string;
  id: string;
  /** Of the table, in this database. */
  scope: string;
}>;

/**
 * The row as no other transaction changes it before the end of this one. Where there is none, no other transaction that reads
 * by this function makes one meanwhile: there is no row to lock then, so a lock of its name stands for it.
 */
export async function lockedIn<Value>(
  tx: PostgresTransaction,
  { what, text, id, scope }: LockedRead,
): Promise<Value | undefined> {
  const look = async (): Promise<Value | undefined> => {
    const [row] = await statementIn(tx, what, `${text} for update`, [id]);
    return row === undefined ? undefined : jsonOf<Value>(row, 'answer');
  };
  const found = await look();
  if (found !== undefined) return found;
  await statementIn(tx, what, 'select pg_advisory_xact_lock(hashtextextended($1, 2))', [`${scope} ${id}`]);
  return look();
}
