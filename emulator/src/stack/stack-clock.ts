/** The clock that all of a stack's services share. It follows real time until you freeze or move it. */
import type { Faults } from '../faults/index.ts';
import type { MovableClock } from '../time/movable-clock.ts';
import { MAX_CLOCK_MS } from './saved-stack.ts';
import { UnsupportedError } from '../services.ts';

export type StackClock = Readonly<{
  /** Milliseconds since the epoch. */
  now(): number;
  isFrozen(): boolean;
  freeze(): void;
  resume(): void;
  /**
   * Moves the clock forward by milliseconds. It fires due timers (ack deadlines, backoffs, task schedules) in order,
   * and waits for each one's requests before the next. Resolves to the number of timers fired.
   *
   * Rejects if requests in flight get no response for a minute of real time, or if another state is loaded meanwhile.
   */
  advance(milliseconds: number): Promise<number>;
  /** Advances from timer to timer until none is left, by at most `limitMs`. Resolves to the number of timers fired. */
  runUntilIdle(limitMs: number): Promise<number>;
}>;

/** Creates the stack's public clock. `advance` and `runUntilIdle` await `afterMove` before they resolve. */
export function stackClock(clock: MovableClock, faults: Faults, afterMove: () => Promise<void>): StackClock {
  const runMove = (move: (milliseconds: number) => Promise<number>, milliseconds: number): Promise<number> =>
    faults.whileSkippingTime(async () => {
      const firedCount = await move(checkMoveInRange(clock, milliseconds));
      await afterMove();
      return firedCount;
    });
  return {
    now: clock.now,
    isFrozen: clock.isFrozen,
    freeze: clock.freeze,
    resume: clock.resume,
    advance: (milliseconds) => runMove(clock.advance, milliseconds),
    runUntilIdle: (limitMs) => runMove(clock.runUntilIdle, limitMs),
  };
}

function checkMoveInRange(clock: MovableClock, milliseconds: number): number {
  if (clock.now() + milliseconds <= MAX_CLOCK_MS) return milliseconds;
  throw new RangeError('The clock cannot move past the start of the year 9999.');
}

/** Returns a clock that cannot be frozen or moved, for a stack in which some server uses its own real-time clock. */
export function realTimeOnly(clock: MovableClock, reason: string): StackClock {
  const throwUnsupported = (): never => {
    throw new UnsupportedError(`The clock cannot be frozen or moved, because ${reason}.`);
  };
  return {
    now: clock.now,
    isFrozen: () => false,
    freeze: throwUnsupported,
    resume: () => undefined,
    advance: async () => throwUnsupported(),
    runUntilIdle: async () => throwUnsupported(),
  };
}
