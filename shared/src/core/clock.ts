/**
 * The clock interface. All code that reads the time or waits takes a Clock, so that tests can use virtual time.
 *
 * The wall clock is comparable between machines but may jump. The monotonic clock never goes back, and measures
 * leases and deadlines inside one process.
 */
import { describedOptionError } from './errors.ts';

/** Stops a timer that has not fired. Calling it again, or after it fired, does nothing. */
export type Cancel = () => void;

/** Time and timers, in milliseconds: `systemClock()` in production, `virtualClock()` in tests. */
export type Clock = Readonly<{
  /** Wall clock, milliseconds since the epoch. May jump in either direction. */
  now(): number;
  /** Milliseconds from an arbitrary start. Never goes back. */
  monotonic(): number;
  /** Calls `callback` once after `milliseconds`. The call is always asynchronous, even for zero or less. */
  after(milliseconds: number, callback: () => void): Cancel;
}>;

/** One moment on both clocks of a process. */
export type ClockReading = Readonly<{ monotonicMs: number; wallMs: number }>;

export const readClocks = (clock: Clock): ClockReading => ({
  monotonicMs: clock.monotonic(),
  wallMs: clock.now(),
});

/**
 * The milliseconds since a moment, by whichever clock has advanced more. Leases use this because the monotonic clock
 * stops while the machine is suspended (https://man7.org/linux/man-pages/man2/clock_gettime.2.html). If the wall
 * clock jumps forward, a lease ends early and the work may be repeated.
 */
export const elapsedMs = (clock: Clock, since: ClockReading): number =>
  Math.max(clock.monotonic() - since.monotonicMs, clock.now() - since.wallMs);

/** Node's largest timer delay: 2^31 - 1 ms (https://nodejs.org/api/timers.html#settimeoutcallback-delay-args). */
const MAX_TIMER_MS = 2 ** 31 - 1;

/** A timer fires this late only if the process was starved of CPU or the machine was suspended. */
const LATE_THRESHOLD_MS = 100;

/**
 * Returns the real clock, which is the default for every `clock` option. If a timer fires late because the process
 * was stalled, pending I/O is handled first. A reply that arrived in time therefore does not cause a timeout.
 *
 * @example
 * const startedAt = systemClock().monotonic();
 */
export function systemClock(): Clock {
  return {
    now: () => Date.now(),
    monotonic: () => performance.now(),
    after(milliseconds, callback) {
      let timer: ReturnType<typeof setTimeout>;
      let immediate: ReturnType<typeof setImmediate> | undefined;
      const armTimer = (remainingMs: number): void => {
        const stepMs = Math.min(Math.max(remainingMs, 0), MAX_TIMER_MS);
        const dueMs = performance.now() + stepMs;
        timer = setTimeout(() => {
          if (remainingMs > stepMs) armTimer(remainingMs - stepMs);
          else if (performance.now() - dueMs < LATE_THRESHOLD_MS) callback();
          else immediate = setImmediate(callback);
        }, stepMs);
      };
      armTimer(milliseconds);
      return () => {
        clearTimeout(timer);
        clearImmediate(immediate);
      };
    },
  };
}

/**
 * Resolves after `milliseconds`, or as soon as `signal` is aborted. An abort does not reject, so check the signal
 * afterward.
 *
 * @example
 * await sleep(systemClock(), 1_000, new AbortController().signal);
 */
export function sleep(clock: Clock, milliseconds: number, signal?: AbortSignal): Promise<void> {
  if (typeof clock?.after !== 'function') {
    const expectedText = 'a clock, for example systemClock()';
    return Promise.reject(describedOptionError('clock', 'a value without an "after" method', expectedText));
  }
  return new Promise((resolve) => {
    if (signal?.aborted) return resolve();
    const endSleep = (): void => {
      cancelTimer();
      signal?.removeEventListener('abort', endSleep);
      resolve();
    };
    const cancelTimer = clock.after(milliseconds, endSleep);
    signal?.addEventListener('abort', endSleep, { once: true });
  });
}
