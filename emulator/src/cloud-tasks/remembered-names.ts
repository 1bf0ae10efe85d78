/**
 * Tombstones for names that cannot be reused for a while after their resource is deleted. Expired names are dropped as
 * new ones are added, which bounds the memory.
 */
import type { Clock } from '../clock.ts';

export type RememberedNames = Readonly<{
  add(name: string): void;
  has(name: string): boolean;
  /** Returns the unexpired names, oldest first, with their expiry times in milliseconds since the epoch. */
  all(): Readonly<{ names: readonly string[]; endsMs: readonly number[] }>;
  /** Restores a saved name. Call it oldest first, and before any `add`. */
  restore(name: string, untilMs: number): void;
  clear(): void;
}>;

export function createRememberedNames(clock: Clock, forMs: number): RememberedNames {
  // A Map keeps insertion order and all names have the same lifetime, so the first entry expires first. The exception
  // is names restored from a server with a longer lifetime.
  const until = new Map<string, number>();
  // Caches the earliest expiry, because finding the first entry of a Map is slow after many deletions.
  let firstEndMs = Number.POSITIVE_INFINITY;
  const remember = (name: string, end: number): void => {
    until.set(name, end);
    firstEndMs = Math.min(firstEndMs, end);
  };
  const dropExpired = (now: number): void => {
    if (now < firstEndMs) return;
    firstEndMs = Number.POSITIVE_INFINITY;
    for (const [name, end] of until) {
      if (end > now) {
        firstEndMs = end;
        return;
      }
      until.delete(name);
    }
  };
  return {
    add(name) {
      dropExpired(clock.now());
      until.delete(name);
      remember(name, clock.now() + forMs);
    },
    has: (name) => (until.get(name) ?? 0) > clock.now(),
    all() {
      const now = clock.now();
      dropExpired(now);
      // Returns two parallel arrays, because allocating a pair for each of a million names would stall the servers.
      const ends = [...until.values()];
      const lasts = (_: unknown, i: number): boolean => (ends[i] ?? 0) > now;
      return { names: [...until.keys()].filter(lasts), endsMs: ends.filter(lasts) };
    },
    restore: remember,
    clear: () => until.clear(),
  };
}
