/**
 * Paginates lists. A page token holds the key of the last returned item, so insertions and deletions between pages do
 * not skip or repeat items. The token also holds its creation time and the request's filter.
 */
import { invalidArgument, type StatusError } from '../edge/status.ts';

export type Page<T> = Readonly<{ items: readonly T[]; nextPageToken: string }>;

export type PageRequest = Readonly<{ pageSize: number; pageToken: string; filter?: string }>;

/** "The page token is valid for only 2 hours" (API reference, ListTasksRequest.page_token). */
const TOKEN_TTL_MS = 2 * 3_600_000;

/**
 * `items` must be filtered and sorted by ascending `keyOf`, and `now` is in milliseconds. A page size of 0 or above
 * `maxSize` means `maxSize`. A page also ends before its total `bytesOf` exceeds `maxBytes`, but it always holds at
 * least one item.
 */
export function pageOf<T>(
  items: Iterable<T>,
  keyOf: (item: T) => string | number,
  request: PageRequest,
  limits: Readonly<{ maxSize: number; maxBytes: number; bytesOf: (item: T) => number }>,
  now: number,
): Page<T> {
  if (request.pageSize < 0) throw invalidArgument(`The page size ${request.pageSize} must not be negative.`);
  const pageSize = Math.min(request.pageSize || limits.maxSize, limits.maxSize);
  const afterKey = request.pageToken === '' ? undefined : readToken(request, now);
  const page: T[] = [];
  let pageBytes = 0;
  for (const item of items) {
    const key = keyOf(item);
    if (afterKey !== undefined && typeof afterKey !== typeof key) throw invalidTokenError(request.pageToken);
    if (afterKey !== undefined && key <= afterKey) continue;
    pageBytes += limits.bytesOf(item);
    const lastItem = page.at(-1);
    if (lastItem !== undefined && (page.length === pageSize || pageBytes > limits.maxBytes)) {
      return { items: page, nextPageToken: writeToken([keyOf(lastItem), now, request.filter ?? '']) };
    }
    page.push(item);
  }
  return { items: page, nextPageToken: '' };
}

type PageTokenFields = readonly [key: string | number, madeMs: number, filter: string];

const writeToken = (token: PageTokenFields): string =>
  Buffer.from(JSON.stringify(token)).toString('base64url');

function readToken({ pageToken, filter = '' }: PageRequest, now: number): string | number {
  const [key, createdMs, tokenFilter] = parseToken(pageToken);
  if ((typeof key !== 'string' && typeof key !== 'number') || typeof createdMs !== 'number') {
    throw invalidTokenError(pageToken);
  }
  if (now - createdMs > TOKEN_TTL_MS) {
    throw invalidArgument(`The page token ${JSON.stringify(pageToken)} is older than two hours.`);
  }
  // "It is an error to switch the value of the filter while iterating through pages" (API reference).
  if (filter !== tokenFilter) throw invalidArgument('The filter is not that of the page before.');
  return key;
}

function parseToken(token: string): readonly unknown[] {
  try {
    const tokenFields: unknown = JSON.parse(Buffer.from(token, 'base64url').toString());
    return Array.isArray(tokenFields) ? tokenFields : [];
  } catch {
    return [];
  }
}

const invalidTokenError = (token: string): StatusError =>
  invalidArgument(`The page token ${JSON.stringify(token)} is not one of this list.`);
