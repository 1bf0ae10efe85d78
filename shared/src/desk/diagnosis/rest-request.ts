/** Sends a request to one of Google's REST APIs, and turns a failed response into one of Desk's errors. */
import { storeUnavailable } from '../../core/errors.ts';
import { propertyOf } from '../../core/format-value.ts';
import { notReadableError, serviceDisabledError } from '../core/deployment.ts';

/** `fetch`, with the caller's credentials where the server needs them. A body is JSON. */
export type SendRequest = (
  url: string,
  request: Readonly<{ method: string; signal: AbortSignal; body?: string }>,
) => Promise<Response>;

export type ApiRequest = readonly [method: 'GET' | 'POST' | 'DELETE', url: string, body?: object];
type ResponseBody = Readonly<Record<string, unknown>>;

export const REQUEST_TIMEOUT_MS = 10_000;

/** Fetches all pages and joins their lists into one body. */
export async function fetchAllPages(
  send: SendRequest,
  apiRequest: ApiRequest,
  subject: string,
): Promise<ResponseBody | undefined> {
  const [method, url] = apiRequest;
  const page = await fetchPage(send, apiRequest, subject);
  const pageToken = page?.['nextPageToken'];
  if (page === undefined || typeof pageToken !== 'string' || pageToken === '') return page;
  const next = new URL(url);
  next.searchParams.set('pageToken', pageToken);
  const mergedBody: Record<string, unknown> = {
    ...(await fetchAllPages(send, [method, next.href], subject)),
  };
  for (const [name, list] of Object.entries(page)) {
    if (Array.isArray(list)) mergedBody[name] = list.concat(mergedBody[name] ?? []);
  }
  return mergedBody;
}

/**
 * Google also returns 403 for these reasons, but they are outages, not missing permissions
 * (google/api/error_reason.proto). Each has its remedy.
 */
const REMEDY_BY_DISABLED_REASON = new Map<unknown, string>([
  ['SERVICE_DISABLED', 'Enable the API in the project that the error names.'],
  ['BILLING_DISABLED', 'Enable billing for the project that the error names.'],
  ['CONSUMER_SUSPENDED', 'Ask Google to reinstate the project that the error names.'],
]);
const QUOTA_PROJECT_HINT =
  'If that is only the quota project of your credentials, get roles/serviceusage.serviceUsageConsumer on the deployment’s project instead.';

/** The `google.rpc.ErrorInfo` reasons in the `error` of a response. */
export const reasonsOf = (error: unknown): readonly unknown[] =>
  [propertyOf(error, 'details')].flat().map((detail) => propertyOf(detail, 'reason'));

/** Returns undefined if the resource does not exist. */
export async function fetchPage(
  send: SendRequest,
  [method, url, body]: ApiRequest,
  subject: string,
): Promise<ResponseBody | undefined> {
  const response = await send(url, {
    method,
    signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS),
    ...(body && { body: JSON.stringify(body) }),
  });
  if (response.ok) return (await response.json()) as ResponseBody;
  const error = propertyOf(await response.json().catch(() => ({})), 'error');
  const errorMessage = propertyOf(error, 'message');
  const detail = typeof errorMessage === 'string' ? errorMessage : `HTTP ${response.status}`;
  if (response.status === 404) return undefined;
  const operation = `${method === 'DELETE' ? 'delete' : 'read'} ${subject}`;
  const [remedy] = reasonsOf(error).flatMap((reason) => REMEDY_BY_DISABLED_REASON.get(reason) ?? []);
  if (remedy !== undefined)
    throw serviceDisabledError(`Could not ${operation}: ${detail}`, `${remedy} ${QUOTA_PROJECT_HINT}`);
  if (response.status === 403) throw notReadableError(`No permission to ${operation}: ${detail}`);
  throw response.status === 501
    ? notReadableError(detail)
    : storeUnavailable(`Could not ${operation}: ${detail}`);
}
