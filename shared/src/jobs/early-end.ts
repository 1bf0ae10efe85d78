/** Ends a job before its default attempts are used up, if more retries would only harm other work. */
import { minWaitMs } from '../core/retry-budget.ts';
import { type Backoff, backoffMs } from './decide.ts';
import type { Ending } from './job-store.ts';
import { type ClaimedJob, hasDefaultLimit, PROMPT_RUNS } from './job.ts';
import { runNumberOf } from './outcome.ts';
import { type CheckedRecurrence, isReplacedAt } from './recurrence.ts';

/** A job that is too large for its `runTimeout` occupies a slot for that long in every attempt. */
const MAX_TIMEOUTS = 3;

/** A limit that the user has set is kept. */
const mayEndEarly = (job: ClaimedJob): boolean => hasDefaultLimit(job) && job.attempt >= PROMPT_RUNS;

/** Whether the job's next cron time could be due before its retry. It is known before the run, for `isLastTry`. */
export function isReplacedBeforeRetry(
  job: ClaimedJob,
  backoff: Backoff,
  recurring: readonly CheckedRecurrence[],
): boolean {
  if (!mayEndEarly(job)) return false;
  const maxWaitMs = Math.max(backoffMs(runNumberOf(job), backoff, 0), minWaitMs(job.attempt));
  return recurring.some((recurrence) => isReplacedAt(recurrence, job, job.claimedMs + maxWaitMs));
}

/** Returns the ending to store. The job becomes dead and not canceled, so that it keeps its error and can be relaunched. */
export function applyEarlyEnd(job: ClaimedJob, ending: Ending, isReplaced: boolean): Ending {
  if (ending.kind !== 'failed' || !ending.counts || !mayEndEarly(job)) return ending;
  const { error } = ending;
  const keepsTimingOut = error.code === 'RUN_TOO_LONG' && (job.timeouts ?? 0) + 1 >= MAX_TIMEOUTS;
  return keepsTimingOut || isReplaced ? { kind: 'dead', error } : ending;
}
