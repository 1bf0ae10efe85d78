/**
 * Which workers of a process may start a number, while one that may end the process is started.
 *
 * A process that dies takes every number along that it is running, and each of them counts an attempt. So a number that
 * may have ended processes before needs a permit, the dearer the fewer attempts it has left:
 *
 *   open   nothing runs alone. Every other number has it, without asking.
 *   turn   besides, no other number with a turn runs. Of two that kill, one is then counted, and not both.
 *   alone  nothing else runs, of no stream. If the process dies, it was this number.
 *
 * A permit is for one number. A stream that has to wait for one holds no lease meanwhile, and waits no longer than its
 * delivery or visit has time; nothing that waits has a permit that another one waits for. Once a number has run alone,
 * others run for as long as they had to wait, before the next one may. All of it is in memory: a crash ends it.
 */
import { inTime } from '../async/time-limit.ts';
import { type Clock, sleep } from '../core/clock.ts';
import type { SweepContext } from '../core/handler.ts';

export type Permit = 'open' | 'turn' | 'alone';

/** Ends here, and comes again with this permit. */
export type Asks = Readonly<{ asks: Permit }>;

type InTime = Pick<SweepContext, 'deadline' | 'signal'>;

export type Permits = Readonly<{
  /**
   * Whether `worker` may start a number now; `hasAlone` says whether something in it may run alone. If so, it counts as
   * running until `ended`.
   */
  mayStart(worker: object, hasAlone: () => boolean): boolean;
  ended(worker: object): void;
  /** Resolves when nothing runs alone, or after `milliseconds`. */
  opened(milliseconds: number): Promise<void>;
  /**
   * `run` may ask for a permit, and is then called again with it. It waits outside of its stream's worker, which goes
   * on answering and holding. Undefined: the permit did not come in the time of `context`.
   *
   * A suspect gets its permit only in the first half of the time since `beganAt` (monotonic, default now). Later, a healthy
   * handler could run out of time, and lose its last attempt for it.
   */
  asking<Result extends object>(
    context: InTime,
    run: (permit: Permit) => Promise<Result | Asks>,
    beganAt?: number,
  ): Promise<Result | undefined>;
  /** What waits is not waited for any more. */
  stop(): void;
}>;

export function permits(clock: Clock): Permits {
  const stopping = new AbortController();
  const running = new Set<object>();
  const looks = new Set<() => void>();
  /** The last one that has asked for a turn, or to be alone: the next one comes behind it. */
  let last = Promise.resolve();
  let isClosed = false;
  /** Until then nothing may close it again. */
  let openUntil = 0;

  /** Resolves as soon as `holds`. */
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

  /** What gives the permit back; undefined where it did not come in time. */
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
    // Its delivery may be answered while it still runs.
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
