/** Paginates documents by one sortable string field, so that no composite index is needed. */
import type { CollectionReference, Query, QueryDocumentSnapshot } from '@google-cloud/firestore';

/** `from` inclusive, `to` exclusive. */
type TextRange = Readonly<{ field: string; from: string; to: string }>;

export const inRange = (
  collection: CollectionReference,
  { field, from, to }: TextRange,
  limit: number,
  after?: string,
): Query => {
  const query = collection.where(field, '>=', from).where(field, '<', to).orderBy(field);
  return (after === undefined ? query : query.startAfter(after)).limit(limit);
};

/** Returns `items` with the cursor for the next page, if there may be one. */
export function pageOf<Item>(
  docs: readonly QueryDocumentSnapshot[],
  field: string,
  limit: number,
  items: readonly Item[],
): Readonly<{ items: readonly Item[]; next?: string }> {
  const lastDocument = docs.at(-1);
  return docs.length < limit || lastDocument === undefined
    ? { items }
    : { items, next: String(lastDocument.get(field)) };
}
