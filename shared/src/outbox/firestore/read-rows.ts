/** Reads outbox rows up to a size in bytes, which a single Firestore query cannot do. */
import type { Query, QueryDocumentSnapshot } from '@google-cloud/firestore';
import { bytesOfPage, estimatePageLimit, FIRST_PAGE_LIMIT } from '../../core/page-limit.ts';
import { getWithLimit } from '../../firestore/values.ts';
import type { Row } from '../rows.ts';

/** Returns up to `limit` rows. With `maxBytes`, it starts with a few rows and sizes each further query from the last. */
export async function readRows<Found extends Row>(
  query: Query,
  { limit, maxBytes }: Readonly<{ limit: number; maxBytes: number | undefined }>,
  toRow: (document: QueryDocumentSnapshot) => Found,
): Promise<readonly Found[]> {
  if (maxBytes === undefined) return (await getWithLimit(query, limit)).map(toRow);
  const rows: Found[] = [];
  let [nextQuery, nextLimit] = [query, Math.min(limit, FIRST_PAGE_LIMIT)];
  for (;;) {
    const documents = await getWithLimit(nextQuery, nextLimit);
    const page = documents.map(toRow);
    rows.push(...page);
    const remainingBytes = maxBytes - bytesOfPage(rows);
    if (page.length < nextLimit || rows.length >= limit || remainingBytes <= 0) return rows;
    nextQuery = query.startAfter(documents.at(-1));
    nextLimit = Math.min(limit - rows.length, estimatePageLimit(page, remainingBytes));
  }
}
