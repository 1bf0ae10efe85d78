/**
 * Pure functions that decide when a failed task is retried and when retries stop. The real service's extra backoff
 * after 429 and 503 is not modelled.
 */

export type RetryConfig = Readonly<{
  /** -1 means unlimited. */
  maxAttempts: number;
  /** Measured from the first attempt. 0 means unlimited. */
  maxRetryDurationMs: number;
  minBackoffMs: number;
  maxBackoffMs: number;
  maxDoublings: number;
}>;

/**
 * Milliseconds to wait after `failures` failed attempts (1 or more): starts at the minimum, doubles `maxDoublings`
 * times, then grows linearly by the last doubled interval, up to the maximum. With 10 s, 300 s and 3 doublings:
 * 10, 20, 40, 80, 160, 240, 300, 300 s … (the example of the API reference, RetryConfig.max_doublings).
 */
export function backoffMs(retry: RetryConfig, failures: number): number {
  const doublings = Math.min(failures - 1, retry.maxDoublings);
  const linearFactor = Math.max(failures - retry.maxDoublings, 1);
  return Math.min(retry.minBackoffMs * 2 ** doublings * linearFactor, retry.maxBackoffMs);
}

/**
 * Returns whether retries stop. If both limits are set, both must be reached (API reference,
 * RetryConfig.max_retry_duration). With unlimited attempts only the duration applies, as the queue.yaml reference
 * specifies for an age limit without a retry limit.
 */
export function shouldGiveUp(retry: RetryConfig, attempts: number, sinceFirstAttemptMs: number): boolean {
  const hasUnlimitedAttempts = retry.maxAttempts === -1;
  const hasDurationLimit = retry.maxRetryDurationMs > 0;
  if (hasUnlimitedAttempts && !hasDurationLimit) return false;
  const isOutOfAttempts = hasUnlimitedAttempts || attempts >= retry.maxAttempts;
  const isOutOfTime = !hasDurationLimit || sinceFirstAttemptMs >= retry.maxRetryDurationMs;
  return isOutOfAttempts && isOutOfTime;
}
