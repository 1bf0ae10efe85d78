/**
 * Projections that survive a broken query stream. Google's client resumes such a query after the last document that it
 * received. If that document lacks a field of the query's order, the client throws outside of any promise, which ends
 * the process. Adapters therefore use `selectFields` instead of `query.select()`.
 */
import { FieldPath, type Query } from '@google-cloud/firestore';

/** The client's own list of cursor fields: explicit orders, inequality filters and the document ID. */
type WithCursorFields = Readonly<{
  createImplicitOrderBy?: () => readonly Readonly<{ field: FieldPath }>[];
}>;

/** Selects `fields` and every field that the query is ordered by. Call it after the last `where` and `orderBy`. */
export function selectFields(query: Query, ...fields: readonly string[]): Query {
  const orders = (query as WithCursorFields).createImplicitOrderBy?.();
  // The method is not public. If a later client drops it, whole documents are larger but always safe.
  if (orders === undefined) return query;
  const isSelected = (path: FieldPath): boolean =>
    path.isEqual(FieldPath.documentId()) ||
    fields.some((field) => `${(path as { toString(): string }).toString()}.`.startsWith(`${field}.`));
  return query.select(...fields, ...orders.map(({ field }) => field).filter((path) => !isSelected(path)));
}
