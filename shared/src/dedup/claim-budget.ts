/**
 * One timeout for all calls of a claim operation. The claim protocol tolerates a call that is applied after it timed
 * out.
 */
import { type Budget, budget } from '../async/time-limit.ts';
import type { Clock } from '../core/clock.ts';
import { storeUnavailable } from '../core/errors.ts';

/** After the timeout, calls reject with TransientError `STORE_UNAVAILABLE`. `what` names the operation. */
export const claimBudget = (clock: Clock, milliseconds: number, what: string): Budget =>
  budget(clock, milliseconds, () =>
    storeUnavailable(
      `The store did not respond to ${what} within ${milliseconds} ms. The operation may still be applied.`,
    ),
  );
