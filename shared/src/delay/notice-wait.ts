/** If the ledger was down, so were the notices (schedules/notices.ts). A schedule's task then gives them time to arrive. */
import type { Delayed } from '../tasks/task-body.ts';

/** It exceeds Pub/Sub's longest push backoff of a minute, plus the backoff of the subscription for changes. */
const MAX_WAIT_MS = 90_000;
/** A first or second failure is common in a burst. */
const MIN_FAILURES = 3;

/** A task waits about as long as it has failed. The sweep's task has no count, and replaces one that may have failed. */
export function noticeWaitMs({ attempt, hop }: Delayed, retryCount: number): number {
  if (attempt > 0 && hop === 0) return MAX_WAIT_MS;
  return retryCount < MIN_FAILURES ? 0 : Math.min(1_000 * 2 ** retryCount, MAX_WAIT_MS);
}
