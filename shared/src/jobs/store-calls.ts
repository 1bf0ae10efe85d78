/** Time limits for a worker's store calls. They back up the store's own `callTimeout`, which a custom store may lack. */
import { withTimeLimit } from '../async/time-limit.ts';
import type { Clock } from '../core/clock.ts';
import { storeUnavailable } from '../core/errors.ts';

/** Twice the default `callTimeout`, so that a store normally reports its own error first. */
export const MIN_CALL_TIMEOUT_MS = 10_000;

/** A call that holds leases is abandoned just before they end, which leaves time to release its jobs. */
export const callTimeoutForLease = (leaseMs: number): number =>
  Math.max(MIN_CALL_TIMEOUT_MS, Math.floor(leaseMs * 0.975));

/** Rejects with `STORE_UNAVAILABLE` after `limitMs`. The store may still apply the call. */
export const callStore = <Value>(clock: Clock, limitMs: number, call: () => Promise<Value>): Promise<Value> =>
  withTimeLimit(clock, limitMs, call, () =>
    storeUnavailable(`The job store did not respond within ${limitMs} ms.`),
  );

/** A clock whose timers can all be cancelled, so that the time limit of a hung call does not keep a process alive. */
export function cancellableClock(clock: Clock): Clock & Readonly<{ cancelAll(): void }> {
  const timerCancellers = new Set<() => void>();
  return {
    now: () => clock.now(),
    monotonic: () => clock.monotonic(),
    after(milliseconds, callback) {
      const cancel = clock.after(milliseconds, () => {
        timerCancellers.delete(cancel);
        callback();
      });
      timerCancellers.add(cancel);
      return () => {
        if (timerCancellers.delete(cancel)) cancel();
      };
    },
    cancelAll() {
      for (const cancel of timerCancellers) cancel();
      timerCancellers.clear();
    },
  };
}
