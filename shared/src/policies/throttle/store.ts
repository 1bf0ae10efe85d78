/** The store of `throttle`: one record per key. */
import { storeUnavailable, type TransientError } from '../../core/errors.ts';
import { hashOf } from '../../core/hash.ts';
import type { Grant, Rate, StartRequest, ThrottleRecord } from './rule.ts';

/**
 * Create one with `firestoreThrottle`, `redisThrottle` or `memoryThrottle`. Every implementation guarantees that:
 * - `take` applies `decideStarts` atomically, with the store's clock. A record lasts until a day after its `lineMs`.
 * - `nowMs` is a time that the store's clock has reached, so a caller that waits until `atMs` is never early.
 * - Each call settles within a bounded time, and rejects only with a TransientError. A rejected `take` may still be
 *   applied, which wastes its slots.
 */
export type ThrottleStore = Readonly<{
  /** Returns one grant for each request. */
  take(
    id: string,
    rate: Rate,
    requests: readonly StartRequest[],
  ): Promise<Readonly<{ grants: readonly Grant[]; nowMs: number }>>;
  read(id: string): Promise<Readonly<{ record: ThrottleRecord | undefined; nowMs: number }>>;
}>;

export const FORMAT_VERSION = 1;

/** A throttle without a key selector has the empty key, which no selector can return. */
export const throttleRecordId = (consumer: string, key: string): string => hashOf('throttle', consumer, key);

/** Replacing a record of an unknown format could break the limit that a newer consumer enforces. */
export const unreadableRecordError = (name: string): TransientError =>
  storeUnavailable(
    `${name} is not a throttle record of format ${FORMAT_VERSION}. Upgrade this consumer or delete the record.`,
  );
