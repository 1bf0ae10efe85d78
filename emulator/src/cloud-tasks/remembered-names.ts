/**
 * Tombstones for names that cannot be reused for a while after their resource is deleted. Expired names are dropped as
 * new ones are added, which bounds the memory.
 */
import type { Clock } from '../time/clock.ts';

export type RememberedNames = Readonly<{
  add(name: string): void;
  has(name: string): boolean;
  /** Returns the unexpired names, oldest first, with their expiry times in milliseconds since the epoch. */
  all(): Readonly<{ names: readonly string[]; endsMs: readonly number[] }>;
  /** Restores a saved name. Call it oldest first, and before any `add`. */
  restore(name: string, untilMs: number): void;
  clear(): void;
}>;

export function createRememberedNames(clock: Clock, retentionMs: number): RememberedNames {
  // A Map keeps insertion order and all names have the same lifetime, so the first entry expires first. Only names
  // loaded from a server with a longer retention period can break this order.
  const expiryByName = new Map<string, number>();
  // Caches the earliest expiry, because finding the first entry of a Map is slow after many deletions.
  let earliestExpiryMs = Number.POSITIVE_INFINITY;
  const remember = (name: string, expiryMs: number): void => {
    expiryByName.set(name, expiryMs);
    earliestExpiryMs = Math.min(earliestExpiryMs, expiryMs);
  };
  const dropExpired = (now: number): void => {
    if (now < earliestExpiryMs) return;
    earliestExpiryMs = Number.POSITIVE_INFINITY;
    for (const [name, expiryMs] of expiryByName) {
      if (expiryMs > now) {
        earliestExpiryMs = expiryMs;
        return;
      }
      expiryByName.delete(name);
    }
  };
  return {
    add(name) {
      dropExpired(clock.now());
      expiryByName.delete(name);
      remember(name, clock.now() + retentionMs);
    },
    has: (name) => (expiryByName.get(name) ?? 0) > clock.now(),
    all() {
      const now = clock.now();
      dropExpired(now);
      // Returns two parallel arrays, because allocating a pair for each of a million names would stall the servers.
      const expiryTimes = [...expiryByName.values()];
      const isUnexpired = (_: unknown, i: number): boolean => (expiryTimes[i] ?? 0) > now;
      return { names: [...expiryByName.keys()].filter(isUnexpired), endsMs: expiryTimes.filter(isUnexpired) };
    },
    restore: remember,
    clear: () => expiryByName.clear(),
  };
}
