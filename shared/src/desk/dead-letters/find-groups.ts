/**
 * Finds dead-letter groups with a skip scan, because groups have no records of their own. Each query reads the first
 * dead letter in a range of group IDs, and the rest of that range is split in two. All ranges of a round are queried
 * concurrently. IDs are hashes, so the number of rounds grows with the logarithm of the number of groups, plus one per
 * consumer. With very many groups, most queries find a group beyond the current page. Splitting therefore has a budget,
 * after which the scan steps from one group to the next.
 */
import { LAST } from '../../core/shards.ts';
import type { Records } from '../core/records.ts';
import { type DeadLetter, groupPrefixOf } from './dead-letter.ts';

/** Of group IDs: `from` inclusive, `to` exclusive. */
type Span = Readonly<{ from: string; to: string }>;
type Asked = Readonly<{
  state: DeadLetter['state'];
  consumer: string | undefined;
  after: string | undefined;
}>;

/** Enough to find 25 groups, and with the rest of a page within 300 reads. */
const MOST_SPLIT_QUERIES = 56;

const behind = (group: string): string => `${group}/${LAST}`;

/** The oldest dead letter of each of the first `limit` groups, in the order of their IDs. */
export async function findGroups(
  records: Records,
  { state, consumer, after = '' }: Asked,
  limit: number,
): Promise<readonly DeadLetter[]> {
  const prefix = consumer === undefined ? '' : groupPrefixOf(consumer);
  const end = prefix + LAST;
  const firstIn = async ({ from, to }: Span): Promise<DeadLetter | undefined> => {
    const query = { index: 'byGroup', from: `${state}/${from}`, to: `${state}/${to}`, limit: 1 } as const;
    return (await records.list<DeadLetter>('dead-letters', query)).items[0]?.value;
  };
  const firsts: DeadLetter[] = [];
  const scan = async (span: Span): Promise<readonly Span[]> => {
    const first = await firstIn(span);
    if (first === undefined) return [];
    firsts.push(first);
    return splitRest(first, span.to);
  };
  let spans: readonly Span[] = [{ from: after > prefix ? behind(after) : prefix, to: end }];
  for (let queries = 1; spans.length > 0 && queries <= MOST_SPLIT_QUERIES; queries += spans.length) {
    const rests = (await Promise.all(spans.map(scan))).flat();
    firsts.sort((one, other) => (one.group < other.group ? -1 : 1));
    const last = firsts[limit - 1]?.group ?? LAST;
    spans = rests.filter(({ from }) => from < last);
  }

  let from = spans[0]?.from ?? end;
  const page = firsts.filter(({ group }) => group < from).slice(0, limit);
  while (from < end && page.length < limit) {
    const next = await firstIn({ from, to: end });
    if (next === undefined) break;
    page.push(next);
    from = behind(next.group);
  }
  return page;
}

/** Splits at the end of the consumer's groups where the range reaches beyond them, and otherwise in the middle. */
function splitRest({ group, consumer }: DeadLetter, to: string): readonly Span[] {
  const prefix = groupPrefixOf(consumer);
  const numberOf = (id: string): bigint => BigInt(`0x${id.replace(LAST, '').padEnd(group.length, 'f')}`);
  const middle = ((numberOf(group) + numberOf(to)) / 2n).toString(16).padStart(group.length, '0');
  const [from, cut] = [behind(group), to.startsWith(prefix) ? middle : prefix + LAST];
  return from < cut && cut < to
    ? [
        { from, to: cut },
        { from: cut, to },
      ]
    : [{ from, to }];
}
