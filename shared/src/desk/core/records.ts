/**
 * The port under everything that the desk stores: dead letters, plans and the audit. A store only reads, compares
 * versions and writes; it decides nothing.
 *
 * A record is found again by up to three sorted texts, so that no query needs an index of several fields.
 */
import { LAST, sortedMs } from '../../core/shards.ts';

export type Collection = 'dead-letters' | 'plans' | 'audit';
export const INDEXES = ['byTime', 'byGroup', 'byKey'] as const;
type Index = (typeof INDEXES)[number];

export type Stored<Value> = Readonly<{ id: string; version: string; value: Value }>;

export type Write = Readonly<{
  collection: Collection;
  /** Letters, digits, hyphens and underscores. */
  id: string;
  /** The version that the record must have, `absent` to create it, or `present` for any version. */
  over: string;
  /** Stored as JSON. Together with `bytes` at most 1,000,000 bytes. */
  value: object;
  /** Absent: the record keeps the bytes that it has. */
  bytes?: Uint8Array;
  /** Each text is unique in its collection. An index that is not named here does not list the record. */
  keys?: Readonly<Partial<Record<Index, string | undefined>>>;
  /** When the store may delete the record, milliseconds since the epoch. Absent: never. */
  expiresAtMs?: number | undefined;
}>;

/** `from` inclusive, `to` exclusive. */
export type Range = Readonly<{ index: Index; from: string; to: string }>;
export type Query = Range & Readonly<{ limit: number; after?: string | undefined; isDescending?: boolean }>;

/**
 * Every read is strongly consistent. Every method settles within a bounded time, and rejects with TransientError
 * `STORE_UNAVAILABLE` where the outcome is not known, or `UNREADABLE_STATE` for a record of another format.
 */
export type Records = Readonly<{
  /** Does not transfer the record's bytes. */
  get<Value>(collection: Collection, id: string): Promise<Stored<Value> | undefined>;
  bytes(collection: Collection, id: string): Promise<Uint8Array | undefined>;
  /** In the order of the index. `next` is `after` of the next page, and absent where this one is not full. */
  list<Value>(
    collection: Collection,
    query: Query,
  ): Promise<Readonly<{ items: readonly Stored<Value>[]; next?: string }>>;
  /** Stops counting at `most`. */
  count(collection: Collection, range: Range, most: number): Promise<number>;
  /**
   * Applies all writes or none. False where a record is not as `over` says. A client may repeat a request by itself, so
   * false may also mean that this very commit was applied: the caller reads again.
   */
  commit(writes: readonly Write[]): Promise<boolean>;
}>;

/** Whether a caller's text can name a record at all. Firestore keeps IDs that begin with two underscores for itself. */
export const isRecordId = (id: string): boolean => /^[A-Za-z0-9][\w-]{0,99}$/.test(id);

/** The place of a record among those under `prefix`, which is empty or ends with a slash. */
export const keyAt = (prefix: string, atMs: number, id: string): string => `${prefix}${sortedMs(atMs)}/${id}`;

/** The records under `prefix`; of those that `keyAt` placed, the ones between two ISO times. */
export const rangeOf = (
  index: Index,
  prefix: string,
  { from, to }: Readonly<{ from?: string | undefined; to?: string | undefined }> = {},
): Range => ({
  index,
  from: `${prefix}${from === undefined ? '' : sortedMs(Date.parse(from))}`,
  to: `${prefix}${to === undefined ? LAST : sortedMs(Date.parse(to))}`,
});
