/**
 * The indexes and TTL policies of the toolkit's collections. Only queried fields are indexed, because every index entry
 * is paid for with each write. A test compares this table with the plan of the Terraform module `store-firestore`.
 */
type Order = 'ASCENDING' | 'DESCENDING';
type Collection = Readonly<{ indexed: Readonly<Record<string, readonly Order[]>>; hasTtl: boolean }>;

const UP = ['ASCENDING'] as const;
const DOWN = ['DESCENDING'] as const;
const BOTH = [...UP, ...DOWN] as const;
const DESK_FIELDS = { byTime: BOTH, byGroup: BOTH, byKey: BOTH };

export const TTL_FIELD = 'expiresAt';

/** The key is the suffix of the collection's name. */
export const COLLECTIONS = {
  audit: { indexed: DESK_FIELDS, hasTtl: false },
  claims: { indexed: {}, hasTtl: true },
  counters: { indexed: {}, hasTtl: false },
  'dead-letters': { indexed: DESK_FIELDS, hasTtl: true },
  'order-streams': { indexed: { readyAt: UP, waitingSince: UP, 'blocked.at': UP }, hasTtl: false },
  'order-held': { indexed: { number: UP }, hasTtl: false },
  'outbox-rows': { indexed: { pendingAt: UP, place: UP, failedAt: DOWN }, hasTtl: true },
  'outbox-streams': { indexed: { blockedAt: DOWN }, hasTtl: false },
  payload: { indexed: { expiresAt: UP }, hasTtl: true },
  'payload-chunks': { indexed: { expiresAt: UP, unfinishedAt: UP }, hasTtl: true },
  plans: { indexed: DESK_FIELDS, hasTtl: true },
  'saga-steps': { indexed: {}, hasTtl: true },
  'saga-traces': { indexed: { openSince: UP }, hasTtl: true },
  sagas: { indexed: { wake: UP, byState: UP }, hasTtl: true },
  schedules: { indexed: { sweep: UP, byKey: UP, byDueTime: UP }, hasTtl: true },
} as const satisfies Readonly<Record<string, Collection>>;

/** Returns the content of a firestore.indexes.json: https://firebase.google.com/docs/reference/firestore/indexes */
export function indexDefinitions(prefix: string): object {
  const fieldOverrides = Object.entries<Collection>(COLLECTIONS).flatMap(([suffix, { indexed, hasTtl }]) =>
    // "*" exempts every field that is not named.
    Object.entries<readonly Order[]>({ '*': [], ...(hasTtl && { [TTL_FIELD]: [] }), ...indexed }).map(
      ([fieldPath, orders]) => ({
        collectionGroup: `${prefix}-${suffix}`,
        fieldPath,
        ...(fieldPath === TTL_FIELD && { ttl: hasTtl }),
        indexes: orders.map((order) => ({ order, queryScope: 'COLLECTION' })),
      }),
    ),
  );
  return { indexes: [], fieldOverrides };
}
