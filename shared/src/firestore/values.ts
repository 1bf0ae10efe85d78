/**
 * Reads stored values. Adapters use these functions instead of `snapshot.data()` and `snapshot.get()`, because a client
 * with `useBigInt: true` decodes every integer as a bigint. They return what a client with default settings returns.
 */
import type {
  DocumentData,
  DocumentSnapshot,
  Query,
  QueryDocumentSnapshot,
  Timestamp,
} from '@google-cloud/firestore';

/** Returns undefined if the document does not exist. */
export function dataOf(snapshot: QueryDocumentSnapshot): DocumentData;
export function dataOf(snapshot: Pick<DocumentSnapshot, 'data'>): DocumentData | undefined;
export function dataOf(snapshot: Pick<DocumentSnapshot, 'data'>): DocumentData | undefined {
  return withoutBigInts(snapshot.data()) as DocumentData | undefined;
}

export const fieldOf = (snapshot: DocumentSnapshot, path: string): unknown =>
  withoutBigInts(snapshot.get(path));

export const countMatches = async (query: Query): Promise<number> =>
  Number((await query.count().get()).data().count as number | bigint);

type QueryResults = Readonly<{ docs: readonly QueryDocumentSnapshot[]; readTime: Timestamp }>;

/**
 * Enforces a query's limit on its results. If the query stream breaks after the last document, older clients resume it
 * without a limit.
 */
export const limitResults = (limit: number, { docs, readTime }: QueryResults): QueryResults => ({
  docs: docs.slice(0, limit),
  readTime,
});

export const getWithLimit = async (query: Query, limit: number): Promise<readonly QueryDocumentSnapshot[]> =>
  limitResults(limit, await query.limit(limit).get()).docs;

/** An integer beyond 2^53 becomes an unsafe number, which each adapter's own validation rejects. */
function withoutBigInts(value: unknown): unknown {
  if (typeof value === 'bigint') return Number(value);
  if (Array.isArray(value)) return value.map(withoutBigInts);
  // Timestamps, bytes and references are class instances and stay as they are.
  if (typeof value !== 'object' || value === null || Object.getPrototypeOf(value) !== Object.prototype)
    return value;
  return Object.fromEntries(Object.entries(value).map(([name, field]) => [name, withoutBigInts(field)]));
}
