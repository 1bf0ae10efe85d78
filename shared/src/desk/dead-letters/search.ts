/** Fills one page of the dead letter list. No index has the error or the values, so it may read many more records. */
import { type Actor, assertCanSeeData } from '../core/action.ts';
import type { Desk } from '../core/desk.ts';
import { visibleTo } from '../core/error-lists.ts';
import { fillPage } from '../core/fill-page.ts';
import type { InputOf, PAGINATION } from '../../core/parameters.ts';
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

export async function searchDeadLetters(desk: Desk, input: Search, actor: Actor): Promise<SearchResult> {
  const { records } = desk;
  const { where, state, pageSize } = input;
  if (where.length > 0) assertCanSeeData(actor);
  const remarks = new Set<string>();
  const valueFilter = createValueFilter(where, (text) => remarks.add(text));
  const filter = await resolveFilter(desk, input, (text) => remarks.add(text));
  let uncertainId: string | undefined;
  const page = await fillPage(desk, input, async (batch) => {
    const { items, next } = await readDeadLetterPage(records, state, filter, {
      ...batch,
      isDescending: true,
    });
    const letters = items.filter(({ value }) => matchesFilter(visibleTo(actor, value), filter));
    const comparisons = await compareDeadLetters(records, letters, valueFilter);
    const uncertainLetter = letters[comparisons.indexOf('uncertain')];
    uncertainId ??= uncertainLetter?.id;
    return { items: letters.filter((_, index) => comparisons[index] === 'equal'), next };
  });
  if (page.items.length < pageSize && page.next !== undefined)
    remarks.add('Desk stopped searching before this page was full, so the next page may have more matches.');
  valueFilter?.finish();
  if (uncertainId !== undefined)
    remarks.add(
      `The list omits dead letters whose value is unreadable or only similar, such as ${uncertainId}.`,
    );
  return {
    deadLetters: page.items.map(({ value }) => summarizeDeadLetter(value)),
    nextPageToken: page.next,
    ...((valueFilter !== undefined || remarks.size > 0) && { remarks: [...remarks] }),
  };
}
