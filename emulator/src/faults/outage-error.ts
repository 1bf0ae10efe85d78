/**
 * The error of an outage while the stack skips time. Clients retry in real time, for up to ten minutes a call, and a
 * clock move waits for them. Every such retry would fail too, so this error ends the call as its last retry would.
 */
import { Metadata, status } from '@grpc/grpc-js';
import { httpStatusOf } from '../edge/rest-error.ts';
import { StatusError } from '../edge/status.ts';

/** Ends the library's own retries. shared/src/google/rehearsed-outage.ts reads it. */
const OUTAGE_TRAILER = 'local-stack-outage';

/**
 * Google's clients retry by status code alone, so these become their HTTP statuses, such as 503 for UNAVAILABLE.
 * grpc-js passes on a code that it does not know, and the library classifies both forms alike.
 */
const RETRIED_CODES: ReadonlySet<number> = new Set([
  status.DEADLINE_EXCEEDED,
  status.RESOURCE_EXHAUSTED,
  status.INTERNAL,
  status.UNAVAILABLE,
  status.UNAUTHENTICATED,
]);

export function toOutageError({ code, message }: StatusError): StatusError {
  const metadata = new Metadata();
  metadata.set(OUTAGE_TRAILER, 'true');
  const error = RETRIED_CODES.has(code)
    ? new StatusError(httpStatusOf(code), `${status[code]}: ${message}`)
    : new StatusError(code, message);
  return Object.assign(error, { metadata });
}
