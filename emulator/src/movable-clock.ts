/**
 * A clock that follows real time and can be frozen, resumed and moved forward. It never goes back.
 *
 * A move (`advance` or `runUntilIdle`) fires the due timers in order, each at its own time. It awaits
 * `waitUntilSettled` between timers, so chains of effects happen as they would in real time. Real time is paused during
 * a move. Loading a saved state jumps to that state's time without firing timers, and ends any move in progress.
 */
import { createHeap, type HeapItem } from './heap.ts';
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

/** `waitUntilSettled` must resolve when no work is in flight that the next timer could overtake. */
export function movableClock(
  waitUntilSettled: () => Promise<void>,
  real: Clock = systemClock(),
): MovableClock {
  const timers = createHeap<Timer>();
  let sequence = 0;
  /**
   * The offset from the real clock while running. It is undefined while stopped, and `stoppedAtMs` then holds the time.
   */
  let offset: number | undefined = 0;
  let stoppedAtMs = 0;
  let cancelRealTimer: Cancel = () => {};
  let moves: Promise<unknown> = Promise.resolve();
  let currentMove: Move | undefined;
  let wantsFrozen = false;
  /** Counts successful `startAt` calls. A move fails if this count has changed since the move was requested. */
  let startCount = 0;

  const now = (): number => (offset === undefined ? stoppedAtMs : real.now() + offset);

  function fire(timer: Timer): void {
    timers.remove(timer);
    timer.callback();
  }

  /** While the clock runs, keeps one real timer set for the earliest pending timer. */
  function scheduleRealTimer(): void {
    cancelRealTimer();
    cancelRealTimer = () => {};
    const first = timers.first();
    if (offset === undefined || first === undefined) return;
    cancelRealTimer = real.after(Math.max(first.dueMs - now(), 0), () => {
      for (let due = timers.first(); due !== undefined && due.dueMs <= now(); due = timers.first()) fire(due);
      scheduleRealTimer();
    });
  }

  function stopAt(time: number): void {
    offset = undefined;
    stoppedAtMs = time;
  }

  function resumeRealTime(): void {
    if (offset === undefined) offset = stoppedAtMs - real.now();
    scheduleRealTimer();
  }

  /**
   * Queues a move. Moves run one at a time with real time paused, and the clock then returns to its running or frozen
   * mode.
   */
  function move(
    end: (start: number) => number,
    isPastEnd: (due: number, end: number) => boolean,
    advanceToEnd: boolean,
  ) {
    const startCountAtRequest = startCount;
    const assertNoStateLoaded = (): void => {
      if (startCountAtRequest !== startCount)
        throw new Error('the clock was not moved to the end: another state was loaded');
    };
    const run = async (): Promise<number> => {
      assertNoStateLoaded();
      cancelRealTimer();
      stopAt(now());
      const endCallbacks: (() => void)[] = [];
      currentMove = { atEnd: (action) => void endCallbacks.push(action) };
      const targetTimeMs = end(stoppedAtMs);
      let fired = 0;
      try {
        await waitUntilSettled();
        assertNoStateLoaded();
        for (
          let due = timers.first();
          due !== undefined && !isPastEnd(due.dueMs, targetTimeMs);
          due = timers.first()
        ) {
          stoppedAtMs = Math.max(stoppedAtMs, due.dueMs);
          fire(due);
          fired += 1;
          // Timers with the same due time fire without waiting in between.
          if ((timers.first()?.dueMs ?? Number.POSITIVE_INFINITY) > stoppedAtMs) await waitUntilSettled();
          assertNoStateLoaded();
        }
        if (advanceToEnd) stoppedAtMs = Math.max(stoppedAtMs, targetTimeMs);
      } finally {
        currentMove = undefined;
        // `freeze` or `resume` may have been called during the move.
        if (!wantsFrozen) resumeRealTime();
        for (const action of endCallbacks) action();
      }
      return fired;
    };
    const moveResult = moves.then(run);
    moves = moveResult.catch(() => undefined);
    return moveResult;
  }

  return {
    now,
    after(milliseconds, callback) {
      const timer: Timer = {
        dueMs: now() + Math.max(milliseconds, 0),
        sequence: sequence++,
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
    moves: { real, current: () => currentMove },
    isFrozen: () => wantsFrozen,
    freeze() {
      wantsFrozen = true;
      if (currentMove !== undefined) return;
      cancelRealTimer();
      stopAt(now());
    },
    resume() {
      wantsFrozen = false;
      if (currentMove === undefined) resumeRealTime();
    },
    advance: (milliseconds) =>
      move(
        (start) => start + milliseconds,
        (due, end) => due > end,
        true,
      ),
    runUntilIdle: (limitMs) =>
      move(
        (start) => start + limitMs,
        (due, end) => due > end,
        false,
      ),
    nextDueMs: () => timers.first()?.dueMs,
    async startAt(time, action) {
      const before = { offset, stands: stoppedAtMs };
      const jumpMs = Math.max(time - now(), 0);
      if (offset === undefined) stoppedAtMs += jumpMs;
      else offset += jumpMs;
      try {
        action();
        startCount += 1;
      } catch (error) {
        ({ offset, stands: stoppedAtMs } = before);
        throw error;
      } finally {
        if (currentMove === undefined) scheduleRealTimer();
      }
      await moves;
    },
    close() {
      cancelRealTimer();
      timers.clear();
    },
  };
}
