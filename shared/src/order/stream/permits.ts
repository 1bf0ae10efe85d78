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
import { resultOrTimeout } from '../../async/time-limit.ts';
import { type Clock, sleep } from '../../core/clock.ts';
import type { SweepContext } from '../../core/handler.ts';

export type Permit = 'open' | 'turn' | 'alone';

/** A request to leave the worker and return with this permit. */
export type PermitNeeded = Readonly<{ neededPermit: Permit }>;

type WaitLimits = Pick<SweepContext, 'deadline' | 'signal'>;

export type Permits = Readonly<{
  /**
   * Returns whether `worker` may start a number now. If so, the worker counts as running until `ended`. `hasExclusivePermit`
   * returns whether the worker has the `alone` permit.
   */
  mayStart(worker: object, hasExclusivePermit: () => boolean): boolean;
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
  runWithPermit<Result extends object>(
    context: WaitLimits,
    run: (permit: Permit) => Promise<Result | PermitNeeded>,
    beganAt?: number,
  ): Promise<Result | undefined>;
  /** Ends all waits. */
  stop(): void;
}>;

export function createPermits(clock: Clock): Permits {
  const stopController = new AbortController();
  const runningWorkers = new Set<object>();
  const waiters = new Set<() => void>();
  /** The tail of the queue for `turn` and `alone` permits. */
  let queueTail = Promise.resolve();
  let isExclusive = false;
  /** No message may run alone before this time. */
  let noExclusiveRunUntil = 0;

  /** Resolves as soon as `condition` returns true. */
  const waitUntil = (condition: () => boolean): Promise<void> =>
    new Promise((resolve) => {
      const checkCondition = (): void => {
        if (!condition()) return;
        waiters.delete(checkCondition);
        resolve();
      };
      waiters.add(checkCondition);
      checkCondition();
    });
  const notifyWaiters = (): void => {
    for (const checkCondition of waiters) checkCondition();
  };
  const isOpen = (): boolean => !isExclusive;
  const isIdle = (): boolean => runningWorkers.size === 0;

  /** Returns a function that releases the permit, or undefined after a timeout. */
  async function acquirePermit(
    permit: Permit,
    { deadline, signal }: WaitLimits,
  ): Promise<(() => void) | undefined> {
    const abortSignal = AbortSignal.any([signal, stopController.signal]);
    const remainingMs = (): number => deadline - clock.monotonic();
    const resolvesInTime = async (pending: Promise<void>): Promise<boolean> =>
      (await resultOrTimeout(
        clock,
        remainingMs(),
        abortSignal,
        pending.then(() => true),
      )) === true;
    if (permit === 'open') return (await resolvesInTime(waitUntil(isOpen))) ? () => undefined : undefined;
    if (remainingMs() <= 0) return undefined;

    const previousInQueue = queueTail;
    const { promise, resolve: leaveQueue } = Promise.withResolvers<void>();
    queueTail = promise;
    if (!(await resolvesInTime(previousInQueue))) {
      void previousInQueue.then(leaveQueue);
      return undefined;
    }
    if (permit === 'turn') return leaveQueue;
    const cooldownMs = noExclusiveRunUntil - clock.monotonic();
    if (cooldownMs > 0) await sleep(clock, Math.min(cooldownMs, remainingMs()), abortSignal);
    if (abortSignal.aborted || remainingMs() <= 0) {
      leaveQueue();
      return undefined;
    }
    const exclusiveSince = clock.monotonic();
    isExclusive = true;
    const endExclusive = (): void => {
      isExclusive = false;
      noExclusiveRunUntil = 2 * clock.monotonic() - exclusiveSince;
      leaveQueue();
      notifyWaiters();
    };
    // The delivery may be settled while its handler is still running.
    if (await resolvesInTime(waitUntil(isIdle))) return () => void waitUntil(isIdle).then(endExclusive);
    endExclusive();
    return undefined;
  }

  return {
    mayStart(worker, hasExclusivePermit) {
      if (isExclusive && !hasExclusivePermit()) return false;
      runningWorkers.add(worker);
      return true;
    },
    ended(worker) {
      runningWorkers.delete(worker);
      notifyWaiters();
    },
    async opened(milliseconds) {
      await resultOrTimeout(clock, milliseconds, stopController.signal, waitUntil(isOpen));
    },
    async runWithPermit<Result extends object>(
      context: WaitLimits,
      run: (permit: Permit) => Promise<Result | PermitNeeded>,
      beganAt = clock.monotonic(),
    ) {
      const firstHalfLimits = { signal: context.signal, deadline: (beganAt + context.deadline) / 2 };
      let permit: Permit = 'open';
      let releasePermit: (() => void) | undefined;
      for (;;) {
        const result: Result | PermitNeeded = await run(permit).finally(releasePermit);
        if (!('neededPermit' in result)) return result;
        permit = result.neededPermit;
        releasePermit = await acquirePermit(permit, permit === 'open' ? context : firstHalfLimits);
        if (releasePermit === undefined) return undefined;
      }
    },
    stop: () => stopController.abort(),
  };
}
