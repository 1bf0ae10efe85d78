/**
 * The clock of a process that can be paused. Time keeps passing, but no timer fires until `resume` is called. A clock
 * that is never resumed simulates a dead process.
 */
import type { Clock } from '../../core/clock.ts';

export type PausableClock = Clock & Readonly<{ pause(): void; resume(): void }>;

export function pausable(clock: Clock): PausableClock {
  let isPaused = false;
  const late = new Set<() => void>();
  return {
    now: () => clock.now(),
    monotonic: () => clock.monotonic(),
    after(milliseconds, callback) {
      const fire = (): void => {
        if (isPaused) late.add(fire);
        else callback();
      };
      const cancel = clock.after(milliseconds, fire);
      return () => {
        cancel();
        late.delete(fire);
      };
    },
    pause: () => {
      isPaused = true;
    },
    resume: () => {
      isPaused = false;
      // The process may die in one of these timers; the others then stay late.
      for (const fire of late) if (!isPaused && late.delete(fire)) fire();
    },
  };
}
