/**
 * A clock that follows real time and can be frozen, resumed and moved forward. It never goes back.
 *
 * A move fires the due timers in order, each at its own time. It awaits `settled` between timers, so chains of effects
 * happen as they would in real time. Real time is paused during a move. Loading a state jumps to that state's time
 * without firing timers, and ends any move in progress.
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
     * Jumps to `time`, if it is in the future, without firing timers. Then runs `act`, which replaces the state that
     * set those timers. If `act` throws, the time is restored and the promise rejects with that error. Running and
     * queued moves are rejected, and the promise resolves when they have ended.
     */
    startAt(time: number, act: () => void): Promise<void>;
    /** Cancels all timers. Called when the stack shuts down. */
    close(): void;
  }>;

type Timer = HeapItem & { readonly callback: () => void };

/** `settled` must resolve when no work is in flight that the next timer could overtake. */
export function movableClock(settled: () => Promise<void>, real: Clock = systemClock()): MovableClock {
  const timers = createHeap<Timer>();
  let sequence = 0;
  /** The offset from the real clock while running. It is undefined while stopped, and `stands` then holds the time. */
  let offset: number | undefined = 0;
  let stands = 0;
  let disarm: Cancel = () => {};
  let moves: Promise<unknown> = Promise.resolve();
  let moving: Move | undefined;
  let wantsFrozen = false;
  /** Counts successful `startAt` calls. A move fails if this count has changed since the move was requested. */
  let starts = 0;

  const now = (): number => (offset === undefined ? stands : real.now() + offset);

  function fire(timer: Timer): void {
    timers.remove(timer);
    timer.callback();
  }

  /** While the clock runs, keeps one real timer set for the earliest pending timer. */
  function arm(): void {
    disarm();
    disarm = () => {};
    const first = timers.first();
    if (offset === undefined || first === undefined) return;
    disarm = real.after(Math.max(first.dueMs - now(), 0), () => {
      for (let due = timers.first(); due !== undefined && due.dueMs <= now(); due = timers.first()) fire(due);
      arm();
    });
  }

  function standAt(time: number): void {
    offset = undefined;
    stands = time;
  }

  function goOn(): void {
    if (offset === undefined) offset = stands - real.now();
    arm();
  }

  /**
   * Queues a move. Moves run one at a time with real time paused, and the clock then returns to its running or frozen
   * mode.
   */
  function move(
    end: (start: number) => number,
    isOver: (due: number, end: number) => boolean,
    toEnd: boolean,
  ) {
    const asked = starts;
    const assertSameStart = (): void => {
      if (asked !== starts) throw new Error('the clock was not moved to the end: another state was loaded');
    };
    const run = async (): Promise<number> => {
      assertSameStart();
      disarm();
      standAt(now());
      const ended: (() => void)[] = [];
      moving = { atEnd: (act) => void ended.push(act) };
      const target = end(stands);
      let fired = 0;
      try {
        await settled();
        assertSameStart();
        for (
          let due = timers.first();
          due !== undefined && !isOver(due.dueMs, target);
          due = timers.first()
        ) {
          stands = Math.max(stands, due.dueMs);
          fire(due);
          fired += 1;
          // Timers with the same due time fire without waiting in between.
          if ((timers.first()?.dueMs ?? Number.POSITIVE_INFINITY) > stands) await settled();
          assertSameStart();
        }
        if (toEnd) stands = Math.max(stands, target);
      } finally {
        moving = undefined;
        // `freeze` or `resume` may have been called during the move.
        if (!wantsFrozen) goOn();
        for (const act of ended) act();
      }
      return fired;
    };
    const done = moves.then(run);
    moves = done.catch(() => undefined);
    return done;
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
      if (timers.first() === timer && moving === undefined) arm();
      return () => {
        const wasFirst = timers.first() === timer;
        timers.remove(timer);
        if (wasFirst && moving === undefined) arm();
      };
    },
    moves: { real, current: () => moving },
    isFrozen: () => wantsFrozen,
    freeze() {
      wantsFrozen = true;
      if (moving !== undefined) return;
      disarm();
      standAt(now());
    },
    resume() {
      wantsFrozen = false;
      if (moving === undefined) goOn();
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
    async startAt(time, act) {
      const before = { offset, stands };
      const ahead = Math.max(time - now(), 0);
      if (offset === undefined) stands += ahead;
      else offset += ahead;
      try {
        act();
        starts += 1;
      } catch (error) {
        ({ offset, stands } = before);
        throw error;
      } finally {
        if (moving === undefined) arm();
      }
      await moves;
    },
    close() {
      disarm();
      timers.clear();
    },
  };
}
