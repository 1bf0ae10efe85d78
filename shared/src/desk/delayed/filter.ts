/** The filter of delayed messages, which the list and the plan share. */
import { ATTRIBUTE } from '../../core/attributes.ts';
import { describedOptionError, PermanentError } from '../../core/errors.ts';
import type { Message } from '../../core/message.ts';
import type { PayloadStore } from '../../payload/payload-store.ts';
import { firstIdOf } from '../../publish/position.ts';
import { loadPayload } from '../../tasks/claim-check.ts';
import type { Delayed } from '../../tasks/task-body.ts';
import { CONSUMER_PARAMETER } from '../core/consumers.ts';
import * as parameter from '../../core/parameters.ts';
import { createValueFilter, WHERE_PARAMETER } from '../core/where.ts';
import { firstPublishMs } from '../dead-letters/resend-message.ts';

export const DELAYED_FILTER = {
  ids: parameter.list('only messages with one of these dedupIds or message IDs'),
  consumer: CONSUMER_PARAMETER,
  from: parameter.time('only messages due at or after this time'),
  before: parameter.time('only messages due before this time'),
  publishedFrom: parameter.time('only messages published at or after this time'),
  publishedBefore: parameter.time('only messages published before this time'),
  where: WHERE_PARAMETER,
} as const;
export type DelayedFilter = parameter.InputOf<typeof DELAYED_FILTER>;

export const hasFilter = ({
  ids,
  from,
  before,
  publishedFrom,
  publishedBefore,
  where,
}: DelayedFilter): boolean =>
  (ids[0] ?? from ?? before ?? publishedFrom ?? publishedBefore ?? where[0]) !== undefined;

export const dedupIdOf = ({ id, attributes }: Message): string => attributes[ATTRIBUTE.dedupId] ?? id;

export const idsOf = (message: Message): readonly string[] => [
  dedupIdOf(message),
  firstIdOf(message),
  message.id,
];

const EARLIER_ORIGIN_REMARK =
  'Some messages of that period are omitted, because their originPublishTime is earlier. They were forwarded or retried, or their publisher copied that attribute. Select them by due time or by a value.';

type Matcher = Readonly<{
  matches(task: Delayed): Promise<boolean>;
  /** Call it after the last task, for the remarks about all of them. */
  finish(): void;
}>;

/** Throws ConfigError `INVALID_OPTION` if `where` cannot work. */
export function createMatcher(
  filter: DelayedFilter,
  payloads: PayloadStore,
  addRemark: (text: string) => void,
): Matcher {
  const valueFilter = createValueFilter(filter.where, addRemark);
  for (const source of valueFilter?.sources ?? []) assertNotApplied(source);
  const ids = new Set(filter.ids);
  const isPublishedInRange = rangeCheck(filter.publishedFrom, filter.publishedBefore);
  const isDueInRange = rangeCheck(filter.from, filter.before);
  async function matches(task: Delayed): Promise<boolean> {
    const { dueTimeMs, message } = task;
    if (!isDueInRange(dueTimeMs) || (ids.size > 0 && !idsOf(message).some((id) => ids.has(id)))) return false;
    if (!isPublishedInRange(firstPublishMs(message))) {
      // The origin of a recurring schedule's next occurrence is later.
      const publishMs = message.publishTime.getTime();
      if (firstPublishMs(message) < publishMs && isPublishedInRange(publishMs))
        addRemark(EARLIER_ORIGIN_REMARK);
      return false;
    }
    if (valueFilter === undefined) return true;
    try {
      return valueFilter.compare((await loadPayload(task, payloads)).message) === 'equal';
    } catch (error) {
      if (!(error instanceof PermanentError)) throw error;
      if (error.code !== 'PAYLOAD_DONE')
        addRemark('The stored data of a large message is lost, so Desk could not compare its value.');
      return false;
    }
  }
  return { matches, finish: () => valueFilter?.finish() };
}

function rangeCheck(from: string | undefined, before: string | undefined): (ms: number) => boolean {
  const fromMs = from === undefined ? -Infinity : Date.parse(from);
  const beforeMs = before === undefined ? Infinity : Date.parse(before);
  return (ms) => ms >= fromMs && ms < beforeMs;
}

/** A waiting message no longer has these attributes, so a filter by them would silently match nothing. */
const ADVICE_BY_APPLIED_SOURCE: ReadonlyMap<string, string> = new Map([
  [`attribute:${ATTRIBUTE.delay}`, 'To select by due time, set "from" or "before"'],
  [`attribute:${ATTRIBUTE.deliverAt}`, 'To select by due time, set "from" or "before"'],
  [`attribute:${ATTRIBUTE.scheduleKey}`, 'To select by scheduleKey, use "schedules list"'],
]);

function assertNotApplied(source: string): void {
  const advice = ADVICE_BY_APPLIED_SOURCE.get(source);
  if (advice !== undefined)
    throw describedOptionError(
      'where',
      'an attribute that a waiting message no longer has',
      `another selector. ${advice}`,
    );
}
