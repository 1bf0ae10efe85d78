/**
 * Reads the schedule time and retry count from Cloud Tasks' request headers. These values are never used for
 * authentication.
 *
 * App Engine targets: https://cloud.google.com/tasks/docs/creating-appengine-handlers#reading-headers
 * HTTP targets: https://cloud.google.com/tasks/docs/creating-http-target-tasks#handler
 */
import { isObject } from '../core/options.ts';

export type TaskHeaders = Readonly<{
  /** The task's schedule time, milliseconds since the epoch. */
  etaMs?: number;
  /** The number of earlier attempts. */
  retryCount?: number;
}>;

type Headers = Readonly<Record<string, string | readonly string[] | undefined>>;

/**
 * Returns a task's schedule time and retry count. Header names must be lowercase, as in Node. Invalid values are
 * omitted.
 *
 * @internal
 * @example
 * const { etaMs, retryCount } = taskHeaders({ 'x-cloudtasks-taskretrycount': '2' });
 */
export function taskHeaders(headers: Headers): TaskHeaders {
  isObject('headers', headers);
  const etaSeconds = readNumberHeader(headers, 'tasketa', /^[0-9]{1,12}(\.[0-9]+)?$/);
  const retryCount = readNumberHeader(headers, 'taskretrycount', /^[0-9]{1,9}$/);
  return {
    ...(etaSeconds !== undefined && { etaMs: Math.round(etaSeconds * 1_000) }),
    ...(retryCount !== undefined && { retryCount }),
  };
}

function readNumberHeader(headers: Headers, name: string, pattern: RegExp): number | undefined {
  const value = headers[`x-appengine-${name}`] ?? headers[`x-cloudtasks-${name}`];
  return typeof value === 'string' && pattern.test(value) ? Number(value) : undefined;
}
