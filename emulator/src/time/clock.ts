/**
 * The clock that all three servers share. Nothing else in this package reads the time or sets a timer, so tests can
 * substitute a clock that they advance manually.
 *
 * Node's timers overflow after 2^31 - 1 ms (24.8 days) and fire immediately, so longer delays are chained from several
 * timers.
 *
 * If the process stalls (a busy machine or a suspended laptop), deadlines would expire before it reads the acks,
 * extensions and responses that clients sent in time. An overdue timer is therefore postponed briefly.
 */

export type Cancel = () => void;

export type Clock = Readonly<{
  /** Milliseconds since the epoch. */
  now(): number;
  /**
   * Calls `callback` once after `milliseconds`, or immediately if that is negative. Returns a function that cancels the
   * timer.
   */
  after(milliseconds: number, callback: () => void): Cancel;
  /** Present only on a clock that can be advanced manually. */
  moves?: Moves;
}>;

export type Moves = Readonly<{
  /** Real time, which passes even if this clock is frozen or moved. */
  real: Clock;
  /** Returns the clock advance in progress, or undefined while the clock runs in real time or is frozen. */
  current(): Move | undefined;
}>;

/** One manual advance of a clock. Each advance is a distinct object. */
export type Move = Readonly<{
  /** Calls `onEnd` once after the clock advance ends, even if the advance fails. */
  atEnd(onEnd: () => void): void;
}>;

/** Node's largest timer delay: 2^31 - 1 ms (https://nodejs.org/api/timers.html#settimeoutcallback-delay-args). */
const MAX_TIMER_MS = 2 ** 31 - 1;

/** A timer that is at least this late indicates that the process stalled. */
const STALL_THRESHOLD_MS = 200;
/**
 * An overdue timer is postponed for a limited time and a limited number of times, so that it still fires in a process
 * that keeps stalling.
 */
const MAX_EXTENSION_MS = 1_000;
const MAX_EXTENSIONS = 3;

/** Node's timers, or fake timers that simulate a stalled process in tests. */
export type RealTimers = Readonly<{
  /** Returns monotonic time in milliseconds. */
  monotonic(): number;
  /**
   * Calls `callback` no earlier than after `milliseconds`, which must not exceed `MAX_TIMER_MS`. Returns a function
   * that cancels the timer.
   */
  set(milliseconds: number, callback: () => void): Cancel;
}>;

const NODE_TIMERS: RealTimers = {
  monotonic: () => performance.now(),
  set(milliseconds, callback) {
    const timer = setTimeout(callback, milliseconds);
    return () => clearTimeout(timer);
  },
};

export function systemClock(timers: RealTimers = NODE_TIMERS): Clock {
  return {
    now: () => Date.now(),
    after(milliseconds, callback) {
      let cancelTimer: Cancel;
      let extensionCount = 0;
      const scheduleTimer = (remainingMs: number): void => {
        const stepMs = Math.min(Math.max(remainingMs, 0), MAX_TIMER_MS);
        const dueMs = timers.monotonic() + stepMs;
        cancelTimer = timers.set(stepMs, () => {
          if (remainingMs > stepMs) return scheduleTimer(remainingMs - stepMs);
          const lateMs = timers.monotonic() - dueMs;
          // A zero-delay timer is not a deadline, so it is never postponed after a stall.
          if (lateMs < STALL_THRESHOLD_MS || milliseconds <= 0 || extensionCount === MAX_EXTENSIONS)
            return callback();
          extensionCount += 1;
          scheduleTimer(Math.min(lateMs, MAX_EXTENSION_MS));
        });
      };
      scheduleTimer(milliseconds);
      return () => cancelTimer();
    },
  };
}
