/** Decides whether a message belongs to an erasure. */
import { ATTRIBUTE } from '../../core/attributes.ts';
import { describedOptionError } from '../../core/errors.ts';
import type { Message } from '../../core/message.ts';
import { entryId } from '../../schedules/entry.ts';
import { publishingEntryIdOf } from '../../schedules/mark.ts';
import type { DescribedFunction, Description } from '../core/description.ts';
import { transactionStreamKey } from '../core/desk.ts';
import * as parameter from '../../core/parameters.ts';
import { type Comparison, createValueFilter, type ValueFilter, WHERE_PARAMETER } from '../core/where.ts';
import { applySelectors } from './policies.ts';

export const ERASURE_ACTION = 'erase';

export const ERASURE_FILTER = {
  where: WHERE_PARAMETER,
  key: parameter.text('only messages with this dedupId, scheduleKey, sequenceKey or ordering key'),
} as const;

export type ErasureFilter = Readonly<{
  values: ValueFilter | undefined;
  /** The forms of `key`, or none. */
  keys: readonly string[];
  /** The ledger entries of the schedule keys that the filter names, at every consumer. */
  entryIds: readonly string[];
  /** `receivers` may still select the message's keys. `entry` is the ledger entry that the message waits for. */
  compare(message: Message, receivers?: readonly DescribedFunction[], entry?: string): Comparison;
}>;

const SCHEDULE_KEY_CONDITION = `attribute:${ATTRIBUTE.scheduleKey}=`;

/** Returns the message's own keys, and those that the receivers would select. */
export const keysOf = (message: Message, receivers: readonly DescribedFunction[]): readonly string[] =>
  [message, ...receivers.map((receiver) => applySelectors(receiver, message, true).message)]
    .flatMap(({ attributes, orderingKey }) => [
      attributes[ATTRIBUTE.dedupId],
      attributes[ATTRIBUTE.scheduleKey],
      attributes[ATTRIBUTE.sequenceKey],
      orderingKey,
    ])
    .filter((each) => each !== undefined);

/** Throws ConfigError `INVALID_OPTION` for an empty or invalid filter. */
export function createErasureFilter(
  { functions }: Description,
  { where, key }: parameter.InputOf<typeof ERASURE_FILTER>,
  addRemark: (text: string) => void = () => {},
): ErasureFilter {
  const values = createValueFilter(where, addRemark);
  if (values === undefined && key === undefined)
    throw describedOptionError('The selection', 'too wide to erase', 'key or where');
  const scheduleKeys = where.flatMap((condition) =>
    condition.startsWith(SCHEDULE_KEY_CONDITION) ? condition.slice(SCHEDULE_KEY_CONDITION.length) : [],
  );
  const keyByEntry = new Map(
    [...scheduleKeys, ...(key === undefined ? [] : [key])].flatMap((each) =>
      functions.map(({ consumer, source }) => [entryId({ consumer, source, key: each }), each] as const),
    ),
  );
  const keyForms = new Set(
    key === undefined ? [] : [key, ...functions.map((each) => transactionStreamKey(each, key))],
  );

  /** A message loses its `scheduleKey` when it is scheduled. */
  function withScheduleKey(message: Message, entry: string | undefined): Message {
    const scheduleKey =
      keyByEntry.size === 0
        ? undefined
        : keyByEntry.get(entry ?? publishingEntryIdOf(message.attributes) ?? '');
    if (scheduleKey === undefined) return message;
    return { ...message, attributes: { ...message.attributes, [ATTRIBUTE.scheduleKey]: scheduleKey } };
  }

  return {
    values,
    keys: [...keyForms],
    entryIds: [...keyByEntry.keys()],
    compare(storedMessage, receivers = [], entry) {
      const message = withScheduleKey(storedMessage, entry);
      const isKeyEqual = key === undefined || keysOf(message, receivers).some((each) => keyForms.has(each));
      return isKeyEqual ? (values?.compare(message) ?? 'equal') : 'different';
    },
  };
}
