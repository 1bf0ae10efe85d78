/**
 * Finds dead-letter groups with a skip scan, because groups have no records of their own. Each query reads the first
 * dead letter in a range of group IDs, and the rest of that range is split in two. All ranges of a round are queried
 * concurrently. IDs are hashes, so the number of rounds grows with the logarithm of the number of groups, plus one per
 * consumer. With very many groups, most queries find a group beyond the current page. Splitting therefore has a budget,
 * after which the scan steps from one group to the next.
 *
 * A record per group would add a write for each message, and become a hotspot during a flood.
 */
import { MAX_CODE_POINT } from '../../core/shards.ts';
import type { Records } from '../core/records.ts';
import { type DeadLetter, groupPrefixOf } from './dead-letter.ts';

/** Of group IDs: `from` inclusive, `to` exclusive. */
type GroupIdRange = Readonly<{ from: string; to: string }>;
type GroupQuery = Readonly<{
  state: DeadLetter['state'];
  consumer: string | undefined;
  after: string | undefined;
}>;

/** Enough to find 25 groups, and with the rest of a page within 300 reads. */
const MAX_SPLIT_QUERIES = 56;

const keyAfterGroup = (group: string): string => `${group}/${MAX_CODE_POINT}`;

/** The oldest dead letter of each of the first `limit` groups, in the order of their IDs. */
export async function findGroups(
  records: Records,
  { state, consumer, after = '' }: GroupQuery,
  limit: number,
): Promise<readonly DeadLetter[]> {
  const prefix = consumer === undefined ? '' : groupPrefixOf(consumer);
  const rangeEnd = prefix + MAX_CODE_POINT;
  const readFirstInRange = async ({ from, to }: GroupIdRange): Promise<DeadLetter | undefined> => {
    const query = { index: 'byGroup', from: `${state}/${from}`, to: `${state}/${to}`, limit: 1 } as const;
    return (await records.list<DeadLetter>('dead-letters', query)).items[0]?.value;
  };
  const oldestPerGroup: DeadLetter[] = [];
  const scanRange = async (idRange: GroupIdRange): Promise<readonly GroupIdRange[]> => {
    const firstLetter = await readFirstInRange(idRange);
    if (firstLetter === undefined) return [];
    oldestPerGroup.push(firstLetter);
    return splitRemainingRange(firstLetter, idRange.to);
  };
  let idRanges: readonly GroupIdRange[] = [
    { from: after > prefix ? keyAfterGroup(after) : prefix, to: rangeEnd },
  ];
  for (
    let queryCount = 1;
    idRanges.length > 0 && queryCount <= MAX_SPLIT_QUERIES;
    queryCount += idRanges.length
  ) {
    const remainingRanges = (await Promise.all(idRanges.map(scanRange))).flat();
    oldestPerGroup.sort((a, b) => (a.group < b.group ? -1 : 1));
    const lastGroupOnPage = oldestPerGroup[limit - 1]?.group ?? MAX_CODE_POINT;
    idRanges = remainingRanges.filter(({ from }) => from < lastGroupOnPage);
  }

  let from = idRanges[0]?.from ?? rangeEnd;
  const page = oldestPerGroup.filter(({ group }) => group < from).slice(0, limit);
  while (from < rangeEnd && page.length < limit) {
    const next = await readFirstInRange({ from, to: rangeEnd });
    if (next === undefined) break;
    page.push(next);
    from = keyAfterGroup(next.group);
  }
  return page;
}

/** Splits at the end of the consumer's groups where the range reaches beyond them, and otherwise in the middle. */
function splitRemainingRange({ group, consumer }: DeadLetter, to: string): readonly GroupIdRange[] {
  const prefix = groupPrefixOf(consumer);
  const numberOf = (id: string): bigint =>
    BigInt(`0x${id.replace(MAX_CODE_POINT, '').padEnd(group.length, 'f')}`);
  const middleGroupId = ((numberOf(group) + numberOf(to)) / 2n).toString(16).padStart(group.length, '0');
  const [from, splitPoint] = [
    keyAfterGroup(group),
    to.startsWith(prefix) ? middleGroupId : prefix + MAX_CODE_POINT,
  ];
  return from < splitPoint && splitPoint < to
    ? [
        { from, to: splitPoint },
        { from: splitPoint, to },
      ]
    : [{ from, to }];
}
