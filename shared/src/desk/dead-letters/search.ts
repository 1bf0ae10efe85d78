/** Fills one page of the dead letter list. No index has the error or the values, so it may read many more records. */
import { type Actor, assertCanSeeData } from '../core/action.ts';
import type { Desk } from '../core/desk.ts';
import { visibleTo } from '../core/error-lists.ts';
import type { InputOf, PAGINATION } from '../core/parameters.ts';
import { createValueFilter, type WHERE_PARAMETER } from '../core/where.ts';
import { type DeadLetter, summarizeDeadLetter } from './dead-letter.ts';
import {
  compareDeadLetters,
  type DEAD_LETTER_FILTER,
  matchesFilter,
  readDeadLetterPage,
  resolveFilter,
} from './selection.ts';

type Search = InputOf<typeof DEAD_LETTER_FILTER & typeof PAGINATION & { where: typeof WHERE_PARAMETER }> &
  Pick<DeadLetter, 'state'>;

type SearchResult = Readonly<{
  deadLetters: readonly ReturnType<typeof summarizeDeadLetter>[];
  nextPageToken: string | undefined;
  remarks?: readonly string[];
}>;

/** Each read is billed, and merely opening a page starts a search. */
const MAX_READS = 10_000;
const TIMEOUT_MS = 20_000;
const MAX_BATCH_SIZE = 200;

export async function searchDeadLetters(desk: Desk, input: Search, actor: Actor): Promise<SearchResult> {
  const { records, clock } = desk;
  const { where, state, pageSize } = input;
  if (where.length > 0) assertCanSeeData(actor);
  const remarks = new Set<string>();
  const valueFilter = createValueFilter(where, (text) => remarks.add(text));
  const filter = await resolveFilter(desk, input, (text) => remarks.add(text));
  const deadline = clock.monotonic() + TIMEOUT_MS;
  const found: DeadLetter[] = [];
  let uncertainId: string | undefined;
  let after = input.pageToken;
  for (let limit = pageSize, readCount = 0; found.length < pageSize; ) {
    if (readCount >= MAX_READS || clock.monotonic() > deadline) {
      remarks.add(
        'Desk stopped searching before this page was full, so the next page may have more matches.',
      );
      break;
    }
    const { items, next } = await readDeadLetterPage(records, state, filter, {
      limit,
      after,
      isDescending: true,
    });
    readCount += limit;
    const letters = items.filter(({ value }) => matchesFilter(visibleTo(actor, value), filter));
    const comparisons = await compareDeadLetters(records, letters, valueFilter);
    const uncertainLetter = letters[comparisons.indexOf('uncertain')];
    uncertainId ??= uncertainLetter?.id;
    const matches = letters.filter((_, index) => comparisons[index] === 'equal');
    // Only the end of a batch has a page token, so a batch with too many matches is read again in smaller parts.
    if (found.length + matches.length > pageSize) {
      limit = pageSize - found.length;
      continue;
    }
    found.push(...matches.map(({ value }) => value));
    [after, limit] = [next, Math.min(limit * 2, MAX_BATCH_SIZE)];
    if (after === undefined) break;
  }
  valueFilter?.finish();
  if (uncertainId !== undefined)
    remarks.add(
      `The list omits dead letters whose value is unreadable or only similar, such as ${uncertainId}.`,
    );
  return {
    deadLetters: found.map(summarizeDeadLetter),
    nextPageToken: after,
    ...((valueFilter !== undefined || remarks.size > 0) && { remarks: [...remarks] }),
  };
}
