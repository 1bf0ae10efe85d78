/**
 * One timeout for all calls of a claim operation. The claim protocol tolerates a call that is applied after it timed
 * out.
 */
import { type TimeBudget, createTimeBudget } from '../async/time-limit.ts';
import type { Clock } from '../core/clock.ts';
import { storeUnavailable } from '../core/errors.ts';

/** After the timeout, calls reject with TransientError `STORE_UNAVAILABLE`. `operation` names the operation. */
export const createClaimTimeBudget = (clock: Clock, milliseconds: number, operation: string): TimeBudget =>
  createTimeBudget(clock, milliseconds, () =>
    storeUnavailable(
      `The store did not respond to ${operation} within ${milliseconds} ms. The operation may still be applied.`,
    ),
  );
