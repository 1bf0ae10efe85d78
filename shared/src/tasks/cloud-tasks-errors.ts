/** Classifies Cloud Tasks errors as permanent or transient. */
import { PermanentError, textOf, TransientError } from '../core/errors.ts';
import { statusOf, classifyServiceError } from '../core/faults.ts';

/** https://grpc.io/docs/guides/status-codes/ */
const ALREADY_EXISTS = 6;

export const isAlreadyExists = (error: unknown): boolean => statusOf(error) === ALREADY_EXISTS;

/** RESOURCE_EXHAUSTED and UNAVAILABLE. The task may have been stored. */
const RETRYABLE_STATUSES: ReadonlySet<number> = new Set([8, 14]);

export const isRetryableStatus = (error: unknown): boolean => RETRYABLE_STATUSES.has(statusOf(error));

/** An unknown status is transient, so that no message is dead-lettered by mistake. */
export function translateError(error: unknown, queue: string): PermanentError | TransientError {
  if (error instanceof TransientError) return error;
  const { fault, code, text: description } = classifyServiceError('cloudTasks', error);
  const text = `${queue} ${description}: ${textOf(error)}`;
  return fault === 'message'
    ? new PermanentError(code, text, { cause: error })
    : new TransientError(code, text, { cause: error });
}
