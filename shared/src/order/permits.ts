/**
 * Limits which messages of one `orderedDelivery` may start while it runs a message that may crash the process.
 *
 * A crash costs every running message an attempt. A *suspect*, a message that was running during an earlier crash,
 * therefore needs a stricter permit as its attempts run out:
 *
 * - `open`: may start unless another message is running alone. Every ordinary message has this permit.
 * - `turn`: also excludes other `turn` holders, so one crash counts against only one of them.
 * - `alone`: excludes all other ordered messages of this `orderedDelivery`. Other subscribers, and messages without a
 *   sequence number, keep running and can still crash the process.
 *
 * A permit covers one number. A stream that waits for a permit holds no lease and no other permit, and waits only until
 * its deadline. After a message has run alone, the others get an equal amount of time before the next one may. All of
 * this state is in memory.
 */
import { inTime } from '../async/time-limit.ts';
import { type Clock, sleep } from '../core/clock.ts';
import type { SweepContext } from '../core/handler.ts';

export type Permit = 'open' | 'turn' | 'alone';

/** A request to leave the worker and return with this permit. */
export type Asks = Readonly<{ asks: Permit }>;

type InTime = Pick<SweepContext, 'deadline' | 'signal'>;

export type Permits = Readonly<{
  /**
   * Returns whether `worker` may start a number now. If so, the worker counts as running until `ended`. `hasAlone`
   * returns whether the worker has the `alone` permit.
   */
  mayStart(worker: object, hasAlone: () => boolean): boolean;
  ended(worker: object): void;
  /** Resolves when nothing runs alone, or after `milliseconds`. */
  opened(milliseconds: number): Promise<void>;
  /**
   * Calls `run`, and calls it again with any permit that it requests. The wait happens outside the stream's worker,
   * which keeps serving other deliveries. Returns undefined if the permit is not granted in time.
   *
   * A suspect gets its permit only in the first half of the time from `beganAt` (monotonic, default now) to the
   * deadline. After that, a healthy handler could time out and lose its last attempt.
   */
  asking<Result extends object>(
    context: InTime,
    run: (permit: Permit) => Promise<Result | Asks>,
    beganAt?: number,
  ): Promise<Result | undefined>;
  /** Ends all waits. */
  stop(): void;
}>;

export function permits(clock: Clock): Permits {
  const stopping = new AbortController();
  const running = new Set<object>();
  const looks = new Set<() => void>();
  /** The tail of the queue for `turn` and `alone` permits. */
  let last = Promise.resolve();
  let isClosed = false;
  /** No message may run alone before this time. */
  let openUntil = 0;

  /** Resolves as soon as `holds` returns true. */
  const until = (holds: () => boolean): Promise<void> =>
    new Promise((resolve) => {
      const look = (): void => {
        if (!holds()) return;
        looks.delete(look);
        resolve();
      };
      looks.add(look);
      look();
    });
  const changed = (): void => {
    for (const look of looks) look();
  };
  const isOpen = (): boolean => !isClosed;
  const isQuiet = (): boolean => running.size === 0;

  /** Returns a function that releases the permit, or undefined after a timeout. */
  async function enter(permit: Permit, { deadline, signal }: InTime): Promise<(() => void) | undefined> {
    const isOver = AbortSignal.any([signal, stopping.signal]);
    const left = (): number => deadline - clock.monotonic();
    const comes = async (what: Promise<void>): Promise<boolean> =>
      (await inTime(
        clock,
        left(),
        isOver,
        what.then(() => true),
      )) === true;
    if (permit === 'open') return (await comes(until(isOpen))) ? () => undefined : undefined;
    if (left() <= 0) return undefined;

    const before = last;
    const { promise, resolve: leave } = Promise.withResolvers<void>();
    last = promise;
    if (!(await comes(before))) {
      void before.then(leave);
      return undefined;
    }
    if (permit === 'turn') return leave;
    const rest = openUntil - clock.monotonic();
    if (rest > 0) await sleep(clock, Math.min(rest, left()), isOver);
    if (isOver.aborted || left() <= 0) {
      leave();
      return undefined;
    }
    const closedAt = clock.monotonic();
    isClosed = true;
    const open = (): void => {
      isClosed = false;
      openUntil = 2 * clock.monotonic() - closedAt;
      leave();
      changed();
    };
    // The delivery may be settled while its handler is still running.
    if (await comes(until(isQuiet))) return () => void until(isQuiet).then(open);
    open();
    return undefined;
  }

  return {
    mayStart(worker, hasAlone) {
      if (isClosed && !hasAlone()) return false;
      running.add(worker);
      return true;
    },
    ended(worker) {
      running.delete(worker);
      changed();
    },
    async opened(milliseconds) {
      await inTime(clock, milliseconds, stopping.signal, until(isOpen));
    },
    async asking<Result extends object>(
      context: InTime,
      run: (permit: Permit) => Promise<Result | Asks>,
      beganAt = clock.monotonic(),
    ) {
      const firstHalf = { signal: context.signal, deadline: (beganAt + context.deadline) / 2 };
      let permit: Permit = 'open';
      let leave: (() => void) | undefined;
      for (;;) {
        const result: Result | Asks = await run(permit).finally(leave);
        if (!('asks' in result)) return result;
        permit = result.asks;
        leave = await enter(permit, permit === 'open' ? context : firstHalf);
        if (leave === undefined) return undefined;
      }
    },
    stop: () => stopping.abort(),
  };
}
