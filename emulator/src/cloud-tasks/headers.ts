/**
 * Computes the headers that a task stores and the headers that describe each attempt. Reserved prefixes are removed, so
 * a caller cannot spoof the service's headers.
 */
import { validateHeaderName, validateHeaderValue } from 'node:http';
import { invalidArgument } from '../edge/status.ts';

export type Headers = Readonly<Record<string, string>>;
export type TargetKind = 'http' | 'appEngine';

/** The User-Agent values recorded from the real service. */
const HTTP_USER_AGENT = 'Google-Cloud-Tasks';
export const APP_ENGINE_USER_AGENT = 'AppEngine-Google; (+http://code.google.com/appengine)';

/**
 * Header prefixes that a caller cannot set. The API reference marks X-Google-* and X-AppEngine-* "Google use only", and
 * the service sets X-CloudTasks-* itself.
 */
const RESERVED_PREFIX = /^x-(?:google|appengine|cloudtasks)-/i;

/**
 * Headers that are dropped from a caller's task. The service computes Host and Content-Length ("Ignored or replaced" in
 * the API reference). The other headers control the connection, so a caller's values would break the request's HTTP
 * framing.
 */
const REPLACED_HEADERS = new Set([
  'host',
  'content-length',
  'connection',
  'expect',
  'keep-alive',
  'proxy-connection',
  'te',
  'trailer',
  'transfer-encoding',
  'upgrade',
]);

/** "The size of the headers must be less than 80KB" (API reference, HttpRequest.headers). */
const MAX_HTTP_HEADER_BYTES = 80 * 1024;

/**
 * Returns the headers that a task stores, matching recordings of the real service. An HTTP task gains only User-Agent,
 * never a default Content-Type. An App Engine task with a body also gains Content-Length and a default Content-Type.
 * Throws INVALID_ARGUMENT for a header that cannot be sent.
 */
export function storedHeaders(kind: TargetKind, callerHeaders: Headers, bodyBytes: number): Headers {
  const retainedHeaders: Record<string, string> = {};
  const seenNames = new Set<string>();
  let callerAgent = '';
  let headerBytes = 0;
  for (const [name, value] of Object.entries(callerHeaders)) {
    checkHeader(name, value);
    const lowerName = name.toLowerCase();
    if (seenNames.has(lowerName))
      throw invalidArgument(`The header ${name} is given twice, in different case.`);
    seenNames.add(lowerName);
    headerBytes += Buffer.byteLength(name) + Buffer.byteLength(value);
    if (lowerName === 'user-agent') callerAgent = value;
    else if (!REPLACED_HEADERS.has(lowerName) && !RESERVED_PREFIX.test(name)) retainedHeaders[name] = value;
  }
  if (kind === 'http') {
    if (headerBytes >= MAX_HTTP_HEADER_BYTES) {
      throw invalidArgument(`HttpRequest.headers has ${headerBytes} bytes: less than 80KB is accepted.`);
    }
    return { ...retainedHeaders, 'User-Agent': HTTP_USER_AGENT };
  }
  if (bodyBytes > 0) {
    retainedHeaders['Content-Length'] = String(bodyBytes);
    if (!seenNames.has('content-type')) retainedHeaders['Content-Type'] = 'application/octet-stream';
  }
  // "Cloud Tasks will append … to the modified User-Agent" (API reference, AppEngineHttpRequest.headers).
  return {
    ...retainedHeaders,
    'User-Agent': callerAgent === '' ? APP_ENGINE_USER_AGENT : `${callerAgent} ${APP_ENGINE_USER_AGENT}`,
  };
}

export type AttemptInfo = Readonly<{
  kind: TargetKind;
  queueId: string;
  taskId: string;
  retryCount: number;
  executionCount: number;
  scheduleMicros: number;
  /** The previous attempt's result, or undefined for the first attempt. */
  previous: Readonly<{ response: number; reason: string }> | undefined;
}>;

/** Returns the headers that the service adds to an attempt. Retries also report the previous outcome. */
export function attemptHeaders(attempt: AttemptInfo): Headers {
  const prefix = attempt.kind === 'http' ? 'X-CloudTasks-' : 'X-AppEngine-';
  const { scheduleMicros, previous } = attempt;
  const headers: Record<string, string> = {
    [`${prefix}QueueName`]: attempt.queueId,
    [`${prefix}TaskName`]: attempt.taskId,
    [`${prefix}TaskRetryCount`]: String(attempt.retryCount),
    [`${prefix}TaskExecutionCount`]: String(attempt.executionCount),
    [`${prefix}TaskETA`]: `${Math.floor(scheduleMicros / 1e6)}.${String(scheduleMicros % 1e6).padStart(6, '0')}`,
  };
  if (previous !== undefined) {
    headers[`${prefix}TaskPreviousResponse`] = String(previous.response);
    headers[`${prefix}TaskRetryReason`] = previous.reason;
  }
  return headers;
}

function checkHeader(name: string, value: string): void {
  try {
    validateHeaderName(name);
    validateHeaderValue(name, value);
  } catch {
    throw invalidArgument(
      `The header ${JSON.stringify(name)} with the value ${JSON.stringify(value)} cannot be sent over HTTP: names are tokens, values have no control characters and nothing beyond Latin-1.`,
    );
  }
}
