/** A timer that can be rescheduled. A queue needs only one, however many tasks it holds. */
import type { Cancel, Clock } from '../time/clock.ts';

export type Alarm = Readonly<{
  /** The firing time in milliseconds since the epoch, or undefined if the alarm is not set. */
  readonly atMs: number | undefined;
  /** Replaces the previous firing time. Undefined clears the alarm. */
  set(atMs: number | undefined): void;
}>;

export function createAlarm(clock: Clock, onFire: () => void): Alarm {
  let timer: Readonly<{ atMs: number; cancel: Cancel }> | undefined;
  return {
    get atMs() {
      return timer?.atMs;
    },
    set(atMs) {
      if (timer?.atMs === atMs) return;
      timer?.cancel();
      timer = undefined;
      if (atMs === undefined) return;
      const fire = (): void => {
        timer = undefined;
        onFire();
      };
      timer = { atMs, cancel: clock.after(atMs - clock.now(), fire) };
    },
  };
}
