/**
 * Converts Pub/Sub's errors with the table in core/faults.ts.
 *
 * Only an invalid message causes a permanent error. A missing topic, permission or key is transient, because an
 * operator can fix it.
 */
import { PermanentError, textOf, TransientError } from '../core/errors.ts';
import { classifyServiceError } from '../core/faults.ts';

/** The retry delay for a failure that an operator must fix. */
const DEPLOYMENT_RETRY_DELAY_MS = 10_000;

/** Statuses that are not in the table, and errors without one (no credentials, no network), are transient. */
export function publishError(
  error: unknown,
  topic: string,
  reason = textOf(error),
): PermanentError | TransientError {
  if (error instanceof PermanentError || error instanceof TransientError) return error;
  const { fault, code } = classifyServiceError('pubsub', error);
  const text = `Could not publish to ${topic}: ${reason}`;
  if (fault === 'message') return new PermanentError(code, text, { cause: error });
  const retryDelay = fault === 'deployment' ? { retryAfterMs: DEPLOYMENT_RETRY_DELAY_MS } : {};
  return new TransientError(code, text, { cause: error, ...retryDelay });
}
