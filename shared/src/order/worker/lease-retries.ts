/** Decides how long a worker that may hold a stream's lease retries its commit (async/recording-retries.ts). */
import { recordingBackoffMs, warnOfWaitingRecord } from '../../async/recording-retries.ts';
import type { Clock } from '../../core/clock.ts';
import type { Delivery, Visit } from '../stream/mailbox.ts';

/** Returns the backoff before the next attempt, or undefined to give up. */
export type LeaseBackoff = (failureCount: number, attemptMs: number, error: unknown) => number | undefined;

type WorkerState = Readonly<{
  /** The requests that wait for a finished batch to be recorded. An unconfirmed lease has none, so it cannot wait. */
  waiting: readonly (Delivery | Visit)[];
  visit: Visit | undefined;
  isStopping: boolean;
}>;

/** Create one for each cycle. */
export function leaseBackoff(clock: Clock, currentState: () => WorkerState): LeaseBackoff {
  let hasWarned = false;
  return (failureCount, attemptMs, error) => {
    const { waiting, visit, isStopping } = currentState();
    const nowMs = clock.monotonic();
    const deadlines = waiting.filter((request) => !request.isOver()).map(({ context }) => context.deadline);
    const remainingMs = deadlines.length > 0 ? Math.min(...deadlines) - nowMs : 0;
    const backoffMs = recordingBackoffMs(failureCount, attemptMs, remainingMs);
    if (backoffMs === undefined || isStopping) return undefined;
    // Unlike a delivery, a visit has no timer, so a retry that outlasted it would delay its sweep.
    const { deadline = Infinity, signal } = visit?.context ?? {};
    if (signal?.aborted || nowMs + backoffMs + attemptMs >= deadline) return undefined;
    const [first] = waiting;
    if (first !== undefined && !hasWarned) {
      hasWarned = true;
      const { consumer, log } = first.context;
      warnOfWaitingRecord(log, error, {
        consumer,
        ...('message' in first && { messageId: first.message.id }),
      });
    }
    return backoffMs;
  };
}
