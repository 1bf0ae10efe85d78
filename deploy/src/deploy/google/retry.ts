/** The retry loop for the calls that `deploy` and its Terraform steps make. */
import { setTimeout } from 'node:timers/promises';
import { print } from '../run-tool.ts';
import { BACKOFF_SECONDS, isTransientError, RETRIES_EXHAUSTED } from './transient-errors.ts';

export type RetryOptions = Readonly<{
  sleep?: ((milliseconds: number) => Promise<unknown>) | undefined;
  log?: (line: string) => void;
  /** Returns the number of retries for an error. By default, only the listed transient errors are retried. */
  retriesFor?: (error: Error) => number;
}>;

export const MAX_RETRIES: number = BACKOFF_SECONDS.length;

/** Reports `reason` and waits before a retry, counted from 0. */
export async function backOff(reason: string, retry: number, options: RetryOptions): Promise<void> {
  const { sleep = setTimeout, log = print } = options;
  const seconds = BACKOFF_SECONDS[retry] ?? 0;
  log(`Retrying in ${seconds} seconds, because Google is not ready: ${reason.replaceAll(/\s+/g, ' ')}`);
  await sleep(seconds * 1000);
}

export async function retryTransient<T>(call: () => Promise<T>, options: RetryOptions = {}): Promise<T> {
  for (let retry = 0, previousLimit = 0; ; retry++) {
    try {
      return await call();
    } catch (thrown) {
      const error = thrown as Error;
      const limit = options.retriesFor?.(error) ?? (isTransientError(error.message) ? MAX_RETRIES : 0);
      if (retry === MAX_RETRIES) error.message += `\n${RETRIES_EXHAUSTED}`;
      if (error.message.includes(RETRIES_EXHAUSTED)) throw error;
      // An error with a single retry is probably permanent, so that retry is quick and silent.
      if (limit === 1 && previousLimit !== 1) await (options.sleep ?? setTimeout)(1000);
      else if (retry < limit) await backOff(error.message, retry, options);
      else throw error;
      previousLimit = limit;
    }
  }
}
