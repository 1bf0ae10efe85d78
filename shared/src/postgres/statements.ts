/**
 * Runs a store's statements inside a transaction that the caller owns. Reads lock their rows until the transaction
 * ends, and writes are applied in the order in which they are sent.
 */
import { isOrmTransaction, type OrmTransaction } from './caller-transaction.ts';
import { jsonOf, type PostgresRow, type Statement } from './connection.ts';
import { translateError } from './errors.ts';
import { checkParameters } from './text.ts';
import type { PostgresTransaction } from './transaction.ts';

/** Undoes a renaming that an adapter cannot switch off, such as `postgres.pascal` under Drizzle. */
const withLowerCaseNames = (row: PostgresRow): PostgresRow =>
  Object.fromEntries(Object.entries(row).map(([name, value]) => [name.toLowerCase(), value]));

/** Runs one statement and converts its errors to the library's errors. */
export async function statementIn(
  tx: PostgresTransaction,
  operation: string,
  text: string,
  values: readonly unknown[] = [],
): Promise<readonly PostgresRow[]> {
  checkParameters(operation, values);
  try {
    const { rows } = await tx.query(text, [...values]);
    return isOrmTransaction(tx) ? rows.map(withLowerCaseNames) : rows;
  } catch (error) {
    throw translateError(operation, error);
  }
}

export const transactionIdOf = (tx: OrmTransaction): Promise<string> =>
  tx.transactionId.catch((error: unknown) => Promise.reject(translateError('the transaction', error)));

/** Lets code that expects a transaction run its statements under the library's call timeout. */
export const asQueries = (query: Statement, operation: string): PostgresTransaction => ({
  query: async (text, values) => ({ rows: [...(await query(operation, text, values))] }),
});

/** Sends a write without waiting for it. If it fails, the transaction's next statement and its commit fail too. */
export function sendInTransaction(tx: PostgresTransaction, text: string, values: readonly unknown[]): void {
  checkParameters('a write', values);
  tx.query(text, [...values]).catch(() => {});
}

export type LockedRead = Readonly<{
  what: string;
  /** A query on one table that selects the row with ID `$1` and returns JSON in the text column `answer`. */
  text: string;
  id: string;
  /** Identifies the table in the name of the advisory lock. */
  scope: string;
}>;

/**
 * Reads a row and locks it until the transaction ends. A missing row cannot be locked, so an advisory lock on its ID
 * keeps other callers of this function from creating it.
 */
export async function readForUpdate<Value>(
  tx: PostgresTransaction,
  { what, text, id, scope }: LockedRead,
): Promise<Value | undefined> {
  const readRow = async (): Promise<Value | undefined> => {
    const [row] = await statementIn(tx, what, `${text} for update`, [id]);
    return row === undefined ? undefined : jsonOf<Value>(row, 'answer');
  };
  const existingRow = await readRow();
  if (existingRow !== undefined) return existingRow;
  // The function returns `void`, which Prisma cannot read without the cast.
  const lockSql = 'select pg_advisory_xact_lock(hashtextextended($1, 2))::text';
  await statementIn(tx, what, lockSql, [`${scope} ${id}`]);
  return readRow();
}

/** Parses the cursor `TIME/ID` that ends a page. Without a cursor, the result sorts before every row. */
export function cursorOf(after: string | undefined): readonly [timeMs: number, id: string] {
  const slashIndex = after?.indexOf('/') ?? -1;
  return after === undefined || slashIndex < 0
    ? [-1, '']
    : [Number(after.slice(0, slashIndex)), after.slice(slashIndex + 1)];
}
