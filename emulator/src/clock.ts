/**
 * The clock that all three servers share. Nothing else in this package reads the time or sets a timer, so a movable
 * clock can replace it.
 *
 * Node's timers overflow after 2^31 - 1 ms (24.8 days) and fire immediately, so longer delays are chained from several
 * timers.
 *
 * After a stall (a busy machine or a suspended laptop), timers fire before the process reads the acks, extensions and
 * responses that clients sent in time. A late timer is therefore extended.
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
  /** Present on a clock that can be moved. */
  moves?: Moves;
}>;

export type Moves = Readonly<{
  /** Real time, which passes even if this clock is frozen or moved. */
  real: Clock;
  /** Returns the move in progress, or undefined while the clock runs in real time or is frozen. */
  current(): Move | undefined;
}>;

/** One move of a clock. Each move is a distinct object. */
export type Move = Readonly<{
  /** Calls `act` once after the move ends, even if it fails. */
  atEnd(act: () => void): void;
}>;

/** Node's largest timer delay: 2^31 - 1 ms (https://nodejs.org/api/timers.html#settimeoutcallback-delay-args). */
const LONGEST_TIMER_MS = 2 ** 31 - 1;

/** A timer that is at least this late indicates that the process stalled. */
const LATE_MS = 200;
/** Extensions are limited in length and number, so that timers still fire in a process that keeps stalling. */
const LONGEST_MORE_MS = 1_000;
const MOST_TIMES_MORE = 3;

/** Node's timers, or fake timers that simulate a stalled process in tests. */
export type RealTimers = Readonly<{
  /** Returns monotonic time in milliseconds. */
  monotonic(): number;
  /**
   * Calls `callback` no earlier than after `milliseconds`, which must not exceed `LONGEST_TIMER_MS`. Returns a function
   * that cancels the timer.
   */
  set(milliseconds: number, callback: () => void): Cancel;
}>;

const NODES: RealTimers = {
  monotonic: () => performance.now(),
  set(milliseconds, callback) {
    const timer = setTimeout(callback, milliseconds);
    return () => clearTimeout(timer);
  },
};

export function systemClock(timers: RealTimers = NODES): Clock {
  return {
    now: () => Date.now(),
    after(milliseconds, callback) {
      let cancel: Cancel;
      let timesMore = 0;
      const arm = (left: number): void => {
        const step = Math.min(Math.max(left, 0), LONGEST_TIMER_MS);
        const dueMs = timers.monotonic() + step;
        cancel = timers.set(step, () => {
          if (left > step) return arm(left - step);
          const lateMs = timers.monotonic() - dueMs;
          // An immediate timer is not a deadline, so it is never extended.
          if (lateMs < LATE_MS || milliseconds <= 0 || timesMore === MOST_TIMES_MORE) return callback();
          timesMore += 1;
          arm(Math.min(lateMs, LONGEST_MORE_MS));
        });
      };
      arm(milliseconds);
      return () => cancel();
    },
  };
}
