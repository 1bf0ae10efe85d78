/** A test clock that only moves when `advance` is called, which runs the due timers in order. */
import type { Clock } from './clock.ts';

export type ManualClock = Clock & Readonly<{ advance(milliseconds: number): void; timers(): number }>;

export function manualClock(startMs = Date.UTC(2030, 0, 1)): ManualClock {
  let now = startMs;
  const timers = new Set<{ at: number; callback: () => void }>();
  return {
    now: () => now,
    after(milliseconds, callback) {
      const timer = { at: now + Math.max(milliseconds, 0), callback };
      timers.add(timer);
      return () => timers.delete(timer);
    },
    advance(milliseconds) {
      const targetMs = now + milliseconds;
      for (;;) {
        const [nextTimer] = [...timers].filter(({ at }) => at <= targetMs).toSorted((a, b) => a.at - b.at);
        if (nextTimer === undefined) break;
        timers.delete(nextTimer);
        now = Math.max(now, nextTimer.at);
        nextTimer.callback();
      }
      now = targetMs;
    },
    timers: () => timers.size,
  };
}
