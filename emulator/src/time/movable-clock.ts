/**
 * A clock that follows real time and can be frozen, resumed and moved forward. It never goes back.
 *
 * A move (`advance` or `runUntilIdle`) fires the due timers in order, each at its own time. It awaits
 * `waitUntilSettled` between timers, so chains of effects happen as they would in real time. Real time is paused during
 * a move. Loading a saved state jumps to that state's time without firing timers, and ends any move in progress.
 */
import { createHeap, type HeapItem } from '../collections/heap.ts';
import { type Cancel, type Clock, type Move, type Moves, systemClock } from './clock.ts';

export type MovableClock = Clock &
  Readonly<{
    moves: Moves;
    isFrozen(): boolean;
    freeze(): void;
    /** Continues in real time from the current time. */
    resume(): void;
    /**
     * Moves the clock forward and returns the number of timers that fired. Concurrent moves run one after the other.
     */
    advance(milliseconds: number): Promise<number>;
    /**
     * Fires timers until none is left or the next is more than `limitMs` after the start. Returns the number of timers
     * that fired.
     */
    runUntilIdle(limitMs: number): Promise<number>;
    /** When the earliest timer is due; undefined when there is none. */
    nextDueMs(): number | undefined;
    /**
     * Jumps to `time`, if it is in the future, without firing timers. Then runs `action`, which replaces the state that
     * set those timers. If `action` throws, the time is restored and the promise rejects with that error. Running and
     * queued moves are rejected, and the promise resolves when they have ended.
     */
    startAt(time: number, action: () => void): Promise<void>;
    /** Cancels all timers. Called when the stack shuts down. */
    close(): void;
  }>;

type Timer = HeapItem & { readonly callback: () => void };

/**
 * Creates the clock. While it is moved forward, it awaits `waitUntilSettled` before it fires the next timer. That
 * function must resolve once all work that should precede the timer has finished.
 */
export function movableClock(
  waitUntilSettled: () => Promise<void>,
  realClock: Clock = systemClock(),
): MovableClock {
  const timers = createHeap<Timer>();
  let nextSequence = 0;
  /**
   * The difference between this clock and the real clock, in milliseconds. It is undefined while this clock is stopped,
   * and `stoppedAtMs` then holds the time.
   */
  let offset: number | undefined = 0;
  let stoppedAtMs = 0;
  let cancelRealTimer: Cancel = () => {};
  let moveQueue: Promise<unknown> = Promise.resolve();
  let currentMove: Move | undefined;
  let shouldStayFrozen = false;
  /**
   * The number of successful `startAt` calls. A pending `advance` or `runUntilIdle` call is rejected if this number
   * changes.
   */
  let startCount = 0;

  const now = (): number => (offset === undefined ? stoppedAtMs : realClock.now() + offset);

  function fireTimer(timer: Timer): void {
    timers.remove(timer);
    timer.callback();
  }

  /** While the clock runs, keeps one real timer set for the earliest pending timer. */
  function scheduleRealTimer(): void {
    cancelRealTimer();
    cancelRealTimer = () => {};
    const earliestTimer = timers.first();
    if (offset === undefined || earliestTimer === undefined) return;
    cancelRealTimer = realClock.after(Math.max(earliestTimer.dueMs - now(), 0), () => {
      for (
        let dueTimer = timers.first();
        dueTimer !== undefined && dueTimer.dueMs <= now();
        dueTimer = timers.first()
      )
        fireTimer(dueTimer);
      scheduleRealTimer();
    });
  }

  function stopAt(time: number): void {
    offset = undefined;
    stoppedAtMs = time;
  }

  function resumeRealTime(): void {
    if (offset === undefined) offset = stoppedAtMs - realClock.now();
    scheduleRealTimer();
  }

  /**
   * Queues an `advance` or `runUntilIdle` call. The calls run one at a time, with real time paused. Afterwards, the
   * clock runs again unless it is frozen.
   */
  function queueMove(
    end: (start: number) => number,
    isPastEnd: (due: number, end: number) => boolean,
    shouldAdvanceToEnd: boolean,
  ) {
    const startCountAtRequest = startCount;
    const assertNoStateLoaded = (): void => {
      if (startCountAtRequest !== startCount)
        throw new Error('the clock was not moved to the end: another state was loaded');
    };
    const runMove = async (): Promise<number> => {
      assertNoStateLoaded();
      cancelRealTimer();
      stopAt(now());
      const endCallbacks: (() => void)[] = [];
      currentMove = { atEnd: (action) => void endCallbacks.push(action) };
      const targetTimeMs = end(stoppedAtMs);
      let firedCount = 0;
      try {
        await waitUntilSettled();
        assertNoStateLoaded();
        for (
          let due = timers.first();
          due !== undefined && !isPastEnd(due.dueMs, targetTimeMs);
          due = timers.first()
        ) {
          stoppedAtMs = Math.max(stoppedAtMs, due.dueMs);
          fireTimer(due);
          firedCount += 1;
          // Timers with the same due time fire without waiting in between.
          if ((timers.first()?.dueMs ?? Number.POSITIVE_INFINITY) > stoppedAtMs) await waitUntilSettled();
          assertNoStateLoaded();
        }
        if (shouldAdvanceToEnd) stoppedAtMs = Math.max(stoppedAtMs, targetTimeMs);
      } finally {
        currentMove = undefined;
        // Checks the flag only now, because `freeze` or `resume` may have been called while the clock was advancing.
        if (!shouldStayFrozen) resumeRealTime();
        for (const action of endCallbacks) action();
      }
      return firedCount;
    };
    const moveResult = moveQueue.then(runMove);
    moveQueue = moveResult.catch(() => undefined);
    return moveResult;
  }

  return {
    now,
    after(milliseconds, callback) {
      const timer: Timer = {
        dueMs: now() + Math.max(milliseconds, 0),
        sequence: nextSequence++,
        place: -1,
        callback,
      };
      timers.add(timer);
      if (timers.first() === timer && currentMove === undefined) scheduleRealTimer();
      return () => {
        const wasFirst = timers.first() === timer;
        timers.remove(timer);
        if (wasFirst && currentMove === undefined) scheduleRealTimer();
      };
    },
    moves: { real: realClock, current: () => currentMove },
    isFrozen: () => shouldStayFrozen,
    freeze() {
      shouldStayFrozen = true;
      if (currentMove !== undefined) return;
      cancelRealTimer();
      stopAt(now());
    },
    resume() {
      shouldStayFrozen = false;
      if (currentMove === undefined) resumeRealTime();
    },
    advance: (milliseconds) =>
      queueMove(
        (start) => start + milliseconds,
        (due, end) => due > end,
        true,
      ),
    runUntilIdle: (limitMs) =>
      queueMove(
        (start) => start + limitMs,
        (due, end) => due > end,
        false,
      ),
    nextDueMs: () => timers.first()?.dueMs,
    async startAt(time, action) {
      const previousTime = { offset, stands: stoppedAtMs };
      const jumpMs = Math.max(time - now(), 0);
      if (offset === undefined) stoppedAtMs += jumpMs;
      else offset += jumpMs;
      try {
        action();
        startCount += 1;
      } catch (error) {
        ({ offset, stands: stoppedAtMs } = previousTime);
        throw error;
      } finally {
        if (currentMove === undefined) scheduleRealTimer();
      }
      await moveQueue;
    },
    close() {
      cancelRealTimer();
      timers.clear();
    },
  };
}
