/**
 * Projections that survive a broken query stream. Google's client resumes such a query after the last document that it
 * received. If that document lacks a field of the query's order, the client throws outside of any promise, which ends
 * the process. Adapters therefore use `selectFields` instead of `query.select()`.
 */
import type { FieldPath, Query } from '@google-cloud/firestore';

/** The sources of the client's cursor fields, which are the same in all supported versions. */
type WithCursorFields = Readonly<{
  _queryOptions?: Readonly<{ fieldOrders?: readonly Readonly<{ field: FieldPath }>[] }>;
  getInequalityFilterFields?: () => readonly FieldPath[];
}>;

/** Selects `fields` and every field that the query is ordered by. Call it after the last `where` and `orderBy`. */
export function selectFields(query: Query, ...fields: readonly string[]): Query {
  const orderFields = (query as WithCursorFields)._queryOptions?.fieldOrders?.map(({ field }) => field);
  const inequalityFields = (query as WithCursorFields).getInequalityFilterFields?.();
  // Neither is public. If a later client drops them, whole documents are larger but always safe.
  if (orderFields === undefined || inequalityFields === undefined) return query;
  const cursorPathsByName = new Map(
    [...orderFields, ...inequalityFields].map((path) => [(path as { toString(): string }).toString(), path]),
  );
  const isSelected = (name: string): boolean =>
    name === '__name__' || fields.some((field) => `${name}.`.startsWith(`${field}.`));
  return query.select(
    ...fields,
    ...[...cursorPathsByName].flatMap(([name, path]) => (isSelected(name) ? [] : [path])),
  );
}
