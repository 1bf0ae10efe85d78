/** The virtual clock scans all its timers to fire one, so this wrapper gives it only those of the current second. */
import type { Cancel, Clock } from '../../../shared/src/core/clock.ts';
import { virtualClock } from '../../../shared/src/testing/virtual-clock.ts';

export function steppedClock(): Clock & Readonly<{ advanceOneSecond(): Promise<void> }> {
  const { now, monotonic, after, advance } = virtualClock();
  const startersBySecond: Set<() => void>[] = [];
  return {
    now,
    monotonic,
    after(milliseconds, callback) {
      if (milliseconds < 1_000) return after(milliseconds, callback);
      const dueMs = monotonic() + milliseconds;
      const start = (): void => void (cancel = after(dueMs - monotonic(), callback));
      const starters = (startersBySecond[Math.floor(dueMs / 1_000)] ??= new Set()).add(start);
      let cancel: Cancel = () => void starters.delete(start);
      return () => cancel();
    },
    advanceOneSecond() {
      const starters = startersBySecond[monotonic() / 1_000];
      starters?.forEach((start) => start());
      starters?.clear();
      return advance(1_000);
    },
  };
}
