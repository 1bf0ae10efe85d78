/**
 * Page tokens. A token stores the last value of the previous page instead of an offset, so writes between pages cannot
 * duplicate or skip a document. A token is only valid for the request that produced it.
 */
import { createHash } from 'node:crypto';
import { deserialize, serialize } from 'node:v8';
import { invalidArgument } from '../../edge/status.ts';
import type { PagingFields } from './requests.ts';

/**
 * Returns the page's start position, or undefined for the first page. Throws INVALID_ARGUMENT for a token from another
 * request.
 */
export function parseToken(request: PagingFields): unknown {
  if (request.pageToken === '') return undefined;
  let token: unknown;
  try {
    token = deserialize(Buffer.from(request.pageToken, 'base64url'));
  } catch {
    // A malformed token is rejected below, like a token from another request.
  }
  if (!Array.isArray(token) || token[0] !== hashRequest(request)) {
    throw invalidArgument('page_token is not one that this request was given');
  }
  return token[1];
}

/**
 * Returns the page size, capped at `maxSize`. A size of 0 selects the default. Throws INVALID_ARGUMENT for a negative
 * size.
 */
export function parsePageSize({ pageSize }: PagingFields, maxSize: number): number {
  if (pageSize < 0) throw invalidArgument(`page_size is ${pageSize}; it may not be negative`);
  return pageSize === 0 ? maxSize : Math.min(pageSize, maxSize);
}

export const toToken = (request: PagingFields, position: unknown): string =>
  serialize([hashRequest(request), position]).toString('base64url');

/**
 * Hashes the request fields that must not change between pages. The consistency selector is excluded, because each page
 * may use a different transaction.
 */
function hashRequest(request: PagingFields): string {
  const stableEntries = Object.entries(request).filter(([key]) => !PER_PAGE_FIELDS.has(key));
  const text = JSON.stringify(stableEntries.sort(([a], [b]) => (a < b ? -1 : 1)));
  return createHash('sha256').update(text).digest('base64url').slice(0, 16);
}

const PER_PAGE_FIELDS: ReadonlySet<string> = new Set([
  'pageSize',
  'pageToken',
  'consistencySelector',
  'transaction',
  'readTime',
]);
