/** Time limits for a worker's store calls. They back up the store's own `callTimeout`, which a custom store may lack. */
import { unlessAborted, withTimeLimit } from '../async/time-limit.ts';
import type { Clock } from '../clock.ts';
import { storeUnavailable } from '../errors.ts';

/** Twice the default `callTimeout`, so that a store normally reports its own error first. */
export const MIN_CALL_LIMIT_MS = 10_000;

/** A call that holds leases is abandoned just before they end, which leaves time to release its jobs. */
export const callLimitMs = (leaseMs: number): number => Math.max(MIN_CALL_LIMIT_MS, leaseMs * 0.975);

/**
 * Rejects with `STORE_UNAVAILABLE` after `limitMs`, or with the reason of `abandoned` when it is aborted. In both cases the
 * store may still apply the call.
 */
export const callStore = <Value>(
  clock: Clock,
  limitMs: number,
  call: () => Promise<Value>,
  abandoned?: AbortSignal,
): Promise<Value> =>
  withTimeLimit(clock, limitMs, abandoned === undefined ? call : () => unlessAborted(abandoned, call), () =>
    storeUnavailable(`The job store did not respond within ${limitMs} ms.`),
  );
