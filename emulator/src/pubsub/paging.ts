/** Paginates a list of names in sorted order. A page token stays valid if the name that it refers to is deleted. */
import { invalidArgument } from '../edge/status.ts';
import type { Paging } from './wire.ts';

/** The default and maximum page sizes. The real service does not publish its values. */
const DEFAULT_PAGE_SIZE = 100;
const MAX_PAGE_SIZE = 1000;

export type Page = Readonly<{ names: readonly string[]; nextPageToken: string }>;

/** Throws INVALID_ARGUMENT for a negative page size or an invalid page token. */
export function paginate(allNames: Iterable<string>, { pageSize, pageToken }: Paging): Page {
  if (pageSize < 0) throw invalidArgument(`page_size must not be negative: ${pageSize}`);
  const lastNameOfPreviousPage = pageToken === '' ? '' : decodePageToken(pageToken);
  const remainingNames = [...allNames].filter((name) => name > lastNameOfPreviousPage).toSorted();
  const size = pageSize === 0 ? DEFAULT_PAGE_SIZE : Math.min(pageSize, MAX_PAGE_SIZE);
  const pageNames = remainingNames.slice(0, size);
  const lastName = pageNames.at(-1);
  return {
    names: pageNames,
    nextPageToken:
      remainingNames.length > size && lastName !== undefined
        ? Buffer.from(lastName).toString('base64url')
        : '',
  };
}

function decodePageToken(token: string): string {
  const name = Buffer.from(token, 'base64url').toString();
  if (!name.startsWith('projects/') || Buffer.from(name).toString('base64url') !== token) {
    throw invalidArgument(`page_token is not one that this server returned: ${token}`);
  }
  return name;
}
