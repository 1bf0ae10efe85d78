/** The errors of Google's REST APIs, and how often each is retried. */
import { MAX_RETRIES } from './retry.ts';
import { isTransientError } from './transient-errors.ts';

type Detail = Readonly<{ reason?: string; metadata?: Readonly<{ consumer?: string }> }>;
export type ErrorBody = Readonly<{ message?: string; details?: readonly Detail[] }>;

/** The responses that Google's Terraform provider retries for only one API. The text is the status and the JSON. */
const TRANSIENT_BY_API: Readonly<Record<string, RegExp>> = {
  compute: /^400 .*resourceNotReady/,
  pubsub: /^400 .*retry this operation/,
  serviceusage: /^(400|412) .*Precondition check failed/,
  sqladmin: /^409 /,
};

export class GoogleError extends Error {
  /** The HTTP status, or 0 if there was no response. */
  readonly status: number;
  /** Set if the API is disabled. */
  readonly disabled: Detail | undefined;
  isTransient: boolean;
  isTimeout = false;

  constructor(message: string, api: string, status: number, body: ErrorBody = {}) {
    super(message);
    const text = `${status} ${JSON.stringify(body)}`;
    const isListed = isTransientError(text) || TRANSIENT_BY_API[api]?.test(text) === true;
    this.status = status;
    this.disabled = body.details?.find(({ reason }) => reason === 'SERVICE_DISABLED');
    // Only a caller that has just enabled an API should wait for it.
    this.isTransient = isUnavailable(this) || (isListed && this.disabled === undefined);
  }
}

export const hasStatus = (error: unknown, status: number): boolean =>
  error instanceof GoogleError && error.status === status;

/** The call got no response, a server error or a rate limit, so it may succeed later. */
export const isUnavailable = (error: unknown): boolean =>
  error instanceof GoogleError && (error.status === 0 || error.status === 429 || error.status >= 500);

/** No list of transient errors is complete, so any other error gets one retry. */
export const retriesForCall = (error: Error): number =>
  error instanceof GoogleError && error.isTransient ? MAX_RETRIES : 1;

/** For a call that names a new resource, which may not be visible yet. */
export const retriesForNewResource = (error: Error): number =>
  hasStatus(error, 404) ? MAX_RETRIES : retriesForCall(error);
