/** Ends a job before its default attempts are used up, if more retries would only harm other work. */
import type { Ending } from './job-store.ts';
import { type ClaimedJob, hasDefaultLimit, PROMPT_RUNS } from './job.ts';
import { type CheckedRecurrence, isReplacedAt } from './recurrence.ts';

/** A job that is too large for its `runTimeout` occupies a slot for that long in every attempt. */
const MAX_TIMEOUTS = 3;

/**
 * Returns the ending to store. The job becomes dead and not canceled, so that it keeps its error and can be relaunched.
 * A limit that the user has set is kept. `endedMs` is on the store's clock.
 */
export function applyEarlyEnd(
  job: ClaimedJob,
  ending: Ending,
  endedMs: number,
  recurring: readonly CheckedRecurrence[],
): Ending {
  if (ending.kind !== 'failed' || !ending.counts) return ending;
  if (!hasDefaultLimit(job) || job.attempt < PROMPT_RUNS) return ending;
  const { error, delayMs } = ending;
  const keepsTimingOut = error.code === 'RUN_TOO_LONG' && (job.timeouts ?? 0) + 1 >= MAX_TIMEOUTS;
  const isReplaced = recurring.some((recurrence) => isReplacedAt(recurrence, job, endedMs + delayMs));
  return keepsTimingOut || isReplaced ? { kind: 'dead', error } : ending;
}
