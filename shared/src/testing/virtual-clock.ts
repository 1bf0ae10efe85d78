/**
 * A clock for tests. Timers fire in order of due time, then of creation. All promise callbacks from one timer run
 * before the next timer fires.
 */
// oxlint-disable-next-line no-restricted-imports -- not the global one, which a test runner's fake timers replace
import { setImmediate } from 'node:timers';
import type { Clock } from '../core/clock.ts';

/** A clock that moves only when a test moves it. */
export type VirtualClock = Clock &
  Readonly<{
    /** Moves time forward and fires the timers that become due. */
    advance(milliseconds: number): Promise<void>;
    /** Moves from timer to timer until none is left, or `limitMs` of virtual time have passed. */
    runToIdle(limitMs?: number): Promise<void>;
    /**
     * Advances until `done` settles and returns its result. Throws if that takes more than `limitMs` of virtual time.
     */
    until<Value>(done: Promise<Value>, limitMs?: number): Promise<Value>;
    /** Simulates a suspended machine: wall time advances, but the monotonic clock and its timers do not. */
    suspend(milliseconds: number): void;
    /** The number of timers that have not fired. */
    pending(): number;
  }>;

type Timer = { at: number; order: number; callback: () => void };

export const START_MS = Date.UTC(2030, 0, 1);

/** The default limit of virtual time, which stops a test that waits by accident. */
const DEFAULT_TIME_LIMIT_MS = 3_600_000;

/**
 * Creates a clock that moves only when you advance it. `startMs` is its initial time in milliseconds since the epoch
 * (default: the start of 2030).
 *
 * @example
 * const clock = virtualClock();
 * await clock.advance(60_000);
 */
export function virtualClock(startMs: number = START_MS): VirtualClock {
  let elapsedMs = 0;
  let suspendedMs = 0;
  let nextTimerOrder = 0;
  const timers = new Set<Timer>();

  const earliestTimer = (): Timer | undefined => {
    let earliestSoFar: Timer | undefined;
    for (const timer of timers) {
      if (
        earliestSoFar === undefined ||
        timer.at < earliestSoFar.at ||
        (timer.at === earliestSoFar.at && timer.order < earliestSoFar.order)
      )
        earliestSoFar = timer;
    }
    return earliestSoFar;
  };
  const fireTimer = async (timer: Timer): Promise<void> => {
    timers.delete(timer);
    elapsedMs = Math.max(elapsedMs, timer.at);
    timer.callback();
    await flushPromises();
  };
  const advance = async (milliseconds: number): Promise<void> => {
    const endMs = elapsedMs + milliseconds;
    await flushPromises();
    for (let timer = earliestTimer(); timer !== undefined && timer.at <= endMs; timer = earliestTimer())
      await fireTimer(timer);
    elapsedMs = Math.max(elapsedMs, endMs);
  };

  return {
    now: () => startMs + elapsedMs + suspendedMs,
    monotonic: () => elapsedMs,
    after(milliseconds, callback) {
      const timer = { at: elapsedMs + Math.max(milliseconds, 0), order: nextTimerOrder++, callback };
      timers.add(timer);
      return () => void timers.delete(timer);
    },
    advance,
    async runToIdle(limitMs = DEFAULT_TIME_LIMIT_MS) {
      const endMs = elapsedMs + limitMs;
      await flushPromises();
      for (let timer = earliestTimer(); timer !== undefined && timer.at <= endMs; timer = earliestTimer())
        await fireTimer(timer);
    },
    async until(done, limitMs = DEFAULT_TIME_LIMIT_MS) {
      const endMs = elapsedMs + limitMs;
      let isFinished = false;
      const markFinished = (): void => {
        isFinished = true;
      };
      done.then(markFinished, markFinished);
      await flushPromises();
      while (!isFinished) {
        const timer = earliestTimer();
        if (timer === undefined || timer.at > endMs)
          throw new Error(
            'The promise is still pending, and the virtual clock has no timer that could settle it.',
          );
        await fireTimer(timer);
      }
      return done;
    },
    suspend: (milliseconds) => void (suspendedMs += milliseconds),
    pending: () => timers.size,
  };
}

/** Saved at load time, because fake timers also replace the export of `node:timers`. */
const realSetImmediate = setImmediate;

/** Waits one turn of the event loop, so that all pending promise callbacks have run. */
function flushPromises(): Promise<void> {
  return new Promise((resolve) => realSetImmediate(resolve));
}
