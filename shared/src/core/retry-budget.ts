/**
 * The retry budget of every route: a failure is retried for over 12 hours, at most ten minutes apart, unless it is a
 * `PermanentError`. Nothing in an error shows whether a bug or an outage caused it, so each failure of the user's code
 * uses one attempt, and the default attempts outlast a night.
 */

/** The highest limit that a dead-letter policy of Pub/Sub can have. */
export const DEFAULT_MAX_ATTEMPTS = 100;
/** Pub/Sub's longest backoff. Work resumes within this time after a recovery. */
export const MAX_RETRY_WAIT_MS = 600_000;
/** Work that has been failing for this long is reported as stalled, although it has attempts left. */
export const STALLED_RETRY_MS = 3_600_000;

/** The first wait of a deployed subscription. */
const FIRST_WAIT_MS = 10_000;
/** This many attempts can follow each other as quickly as the user asks. */
const PROMPT_ATTEMPTS = 20;

/** The default wait after a failure, which doubles from ten seconds to ten minutes. `failures` counts from 1. */
export const defaultWaitMs = (failures: number): number =>
  Math.min(FIRST_WAIT_MS * 2 ** (failures - 1), MAX_RETRY_WAIT_MS);

/**
 * The shortest wait after a failure under the default limit, so that short delays cannot use up the attempts. The last 80
 * waits add up to over 12 hours. They grow gradually, so that a handler that polls does not jump to ten minutes.
 */
export const minWaitMs = (failures: number): number =>
  failures < PROMPT_ATTEMPTS ? 0 : defaultWaitMs(failures - PROMPT_ATTEMPTS + 1);

/** The sum of the waits after the failures from `first` up to, but not including, `end`. */
export function totalWaitMs(first: number, end: number, waitMs = defaultWaitMs): number {
  let totalMs = 0;
  for (let failures = first; failures < Math.min(end, first + DEFAULT_MAX_ATTEMPTS); failures += 1)
    totalMs += waitMs(failures);
  return totalMs;
}
