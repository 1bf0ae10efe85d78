/** Limits pages of stored messages in bytes, for stores that can limit a query only by count. */

type Page = readonly Readonly<{ message: Uint8Array }>[];

/** The limit of a read that has no previous page to estimate from. Each stored message can have up to 1 MiB. */
export const FIRST_PAGE_LIMIT = 2;

/** How many messages reach `maxBytes` if each is as large as the largest of `previousPage`. */
export function estimatePageLimit(previousPage: Page, maxBytes: number): number {
  const largestBytes = previousPage.reduce((max, { message }) => Math.max(max, message.length), 1);
  return Math.ceil(maxBytes / largestBytes);
}

export const bytesOfPage = (page: Page): number => page.reduce((sum, { message }) => sum + message.length, 0);
