/**
 * Pure functions that map an attempt's outcome to counters and retry reasons, matching recordings of the real service.
 */
import { status } from '@grpc/grpc-js';
import type { TargetKind } from './headers.ts';

export type AttemptOutcome =
  | Readonly<{
      kind: 'response';
      status: number;
      /** The Retry-After response header. */
      retryAfter?: string | undefined;
    }>
  | Readonly<{ kind: 'timeout' }>
  | Readonly<{ kind: 'unreachable'; error: string }>;

/** Any 2xx is success; everything else is a failure, redirects included (they are not followed). */
export const isSuccess = (outcome: AttemptOutcome): boolean =>
  outcome.kind === 'response' && outcome.status >= 200 && outcome.status <= 299;

/**
 * Whether the attempt counts toward ExecutionCount. Every App Engine response counts, but an HTTP target's 5xx does
 * not.
 */
export function countsAsExecution(kind: TargetKind, outcome: AttemptOutcome): boolean {
  return outcome.kind === 'response' && (kind === 'appEngine' || outcome.status < 500);
}

/**
 * Returns the values of the PreviousResponse and RetryReason headers for the next attempt. The values after a timeout
 * were recorded from the real service. Its values for an unreachable target are unknown, so App Engine tasks reuse the
 * timeout values and HTTP tasks report 503 (UNAVAILABLE).
 */
export function previousAttemptOf(
  kind: TargetKind,
  outcome: AttemptOutcome,
): { response: number; reason: string } {
  if (outcome.kind === 'response') {
    return { response: outcome.status, reason: kind === 'appEngine' ? 'App Error' : '' };
  }
  if (kind === 'appEngine') return { response: 0, reason: 'Instance Unavailable' };
  return { response: outcome.kind === 'timeout' ? 504 : 503, reason: '' };
}

/**
 * Returns the earliest retry time that the target requested, in milliseconds since the epoch, or undefined. The header
 * holds seconds or an HTTP date (RFC 9110, 10.2.3).
 *
 * "If the worker returns 429 or 503 … the retry specified in the Retry-After HTTP response header is considered" (API
 * reference, HttpRequest). The reference has no such rule for App Engine targets.
 */
export function retryAfterMs(kind: TargetKind, outcome: AttemptOutcome, now: number): number | undefined {
  if (kind !== 'http' || outcome.kind !== 'response') return undefined;
  const { retryAfter } = outcome;
  if (retryAfter === undefined || (outcome.status !== 429 && outcome.status !== 503)) return undefined;
  const retryAtMs = /^\d+$/.test(retryAfter) ? now + Number(retryAfter) * 1_000 : Date.parse(retryAfter);
  return Number.isNaN(retryAtMs) ? undefined : retryAtMs;
}

/** The HTTP statuses that have a google.rpc.Code. Any other failure maps to UNKNOWN. */
const CODE_OF_STATUS: Readonly<Record<number, number>> = {
  400: status.INVALID_ARGUMENT,
  401: status.UNAUTHENTICATED,
  403: status.PERMISSION_DENIED,
  404: status.NOT_FOUND,
  409: status.ABORTED,
  429: status.RESOURCE_EXHAUSTED,
  499: status.CANCELLED,
  500: status.INTERNAL,
  501: status.UNIMPLEMENTED,
  503: status.UNAVAILABLE,
  504: status.DEADLINE_EXCEEDED,
};

/** Returns the google.rpc.Status for Attempt.response_status. */
export function statusOf(outcome: AttemptOutcome): { code: number; message: string } {
  if (outcome.kind === 'timeout') {
    return { code: status.DEADLINE_EXCEEDED, message: 'no response before the dispatch deadline' };
  }
  if (outcome.kind === 'unreachable') return { code: status.UNAVAILABLE, message: outcome.error };
  const code = isSuccess(outcome) ? status.OK : (CODE_OF_STATUS[outcome.status] ?? status.UNKNOWN);
  return { code, message: `HTTP status code ${outcome.status}` };
}

export function describeOutcome(outcome: AttemptOutcome): string {
  return statusOf(outcome).message;
}
