/** Fills one page of a list whose filter no index covers, so that a page is empty only if nothing matches. */
import type { Desk } from './desk.ts';
import type { InputOf, PAGINATION } from '../../core/parameters.ts';

/** The matches among the rows that one call has read. */
type Matches<Row> = Readonly<{ items: readonly Row[]; next?: string | undefined }>;

/** Each read is billed, and merely opening a page starts a search. */
const MAX_READS = 10_000;
const TIMEOUT_MS = 20_000;
const MAX_BATCH_SIZE = 200;

/** A page that is not full has a `next` only if the search has reached one of its limits. */
export async function fillPage<Row>(
  { clock }: Desk,
  { pageSize, pageToken }: InputOf<typeof PAGINATION>,
  readMatches: (batch: Readonly<{ limit: number; after?: string }>) => Promise<Matches<Row>>,
): Promise<Matches<Row>> {
  const deadline = clock.monotonic() + TIMEOUT_MS;
  const found: Row[] = [];
  let after = pageToken;
  let limit = pageSize;
  for (let readCount = 0; found.length < pageSize && readCount < MAX_READS; ) {
    const { items, next } = await readMatches({ limit, ...(after !== undefined && { after }) });
    readCount += limit;
    // Only the end of a batch has a page token, so a batch with too many matches is read again in smaller parts.
    if (found.length + items.length > pageSize) limit = pageSize - found.length;
    else {
      found.push(...items);
      [after, limit] = [next, Math.min(limit * 2, MAX_BATCH_SIZE)];
      if (after === undefined) break;
    }
    if (clock.monotonic() > deadline) break;
  }
  return { items: found, next: after };
}
