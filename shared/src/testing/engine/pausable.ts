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
      const fire = (): void => {
        if (isPaused) overdueTimers.add(fire);
        else callback();
      };
      const cancel = clock.after(milliseconds, fire);
      return () => {
        cancel();
        overdueTimers.delete(fire);
      };
    },
    pause: () => {
      isPaused = true;
    },
    resume: () => {
      isPaused = false;
      // A timer callback may crash the process, which pauses the clock again. The remaining timers must not fire then.
      for (const fire of overdueTimers) if (!isPaused && overdueTimers.delete(fire)) fire();
    },
  };
}
