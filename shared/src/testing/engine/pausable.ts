/**
 * The clock of a process that can be paused. Time keeps passing, but no timer fires until `resume` is called. A clock
 * that is never resumed simulates a dead process.
 */
import type { Clock } from '../../core/clock.ts';

export type PausableClock = Clock & Readonly<{ pause(): void; resume(): void }>;

export function pausable(clock: Clock): PausableClock {
  let isPaused = false;
  const overdueTimers = new Set<() => void>();
  return {
    now: () => clock.now(),
    monotonic: () => clock.monotonic(),
    after(milliseconds, callback) {
      const fireTimer = (): void => {
        if (isPaused) overdueTimers.add(fireTimer);
        else callback();
      };
      const cancelTimer = clock.after(milliseconds, fireTimer);
      return () => {
        cancelTimer();
        overdueTimers.delete(fireTimer);
      };
    },
    pause: () => {
      isPaused = true;
    },
    resume: () => {
      isPaused = false;
      // A timer callback may crash the process, which pauses the clock again. The remaining timers must not fire then.
      for (const fireTimer of overdueTimers) if (!isPaused && overdueTimers.delete(fireTimer)) fireTimer();
    },
  };
}
