/**
 * A one-time schedule loses its `scheduleKey` when it is scheduled. The *mark* names its ledger entry instead, so that
 * Desk finds its dead letters by that key.
 *
 * A subscriber's mark is the bare ID, and also lets a cancellation stop the message's retries. Any other mark has a
 * prefix, because it travels on to consumers that do not own the entry.
 */
import { ATTRIBUTE, occurrenceMsOf, omitAttributes } from '../core/attributes.ts';
import { type Attributes, fitsLimits, LIMITS, type Message } from '../core/message.ts';
import { SCHEDULE_MARK } from '../core/own-attributes.ts';
import { outgoing } from '../publish/annotate.ts';

const ENTRY_ID_PATTERN = /^[\w-]{43}$/;
const FORWARDED_PREFIX = 'from/';
/** The mark leaves this room for the attributes of a delay, a retry and a dead letter, which matter more. */
const RESERVED_ATTRIBUTES = 16;
const RESERVED_BYTES = 8_192;

const asEntryId = (text = ''): string | undefined => (ENTRY_ID_PATTERN.test(text) ? text : undefined);

export const hasSubscriberMark = (attributes: Attributes): boolean =>
  asEntryId(attributes[SCHEDULE_MARK]) !== undefined;

/** Returns the ID of the entry whose cancellation can stop the message's retries. An occurrence has it in its `dedupId`. */
export function entryIdOf(attributes: Attributes): string | undefined {
  const isOccurrence = occurrenceMsOf(attributes) !== undefined;
  return asEntryId(
    attributes[SCHEDULE_MARK] ?? (isOccurrence ? attributes[ATTRIBUTE.dedupId]?.split('/')[0] : undefined),
  );
}

/** Returns the ID of the entry that published the message, in any consumer. */
export const publishingEntryIdOf = (attributes: Attributes): string | undefined =>
  entryIdOf(attributes) ?? asEntryId(attributes[SCHEDULE_MARK]?.replace(FORWARDED_PREFIX, ''));

export const withoutMark = (message: Message): Message => ({
  ...message,
  attributes: omitAttributes(message.attributes, [SCHEDULE_MARK]),
});

/** Replaces any mark. A recurring schedule needs none. */
export function withMark(message: Message, mark: string): Message {
  const { attributes } = message;
  if (ATTRIBUTE.scheduleCron in attributes || !hasRoom(message)) return withoutMark(message);
  return { ...message, attributes: { ...attributes, [SCHEDULE_MARK]: mark } };
}

/** Marks the message of the entry `id`, unless its subscriber has done so. */
export const withForwardedMark = (message: Message, id: string): Message =>
  message.attributes[SCHEDULE_MARK] === id ? message : withMark(message, FORWARDED_PREFIX + id);

const hasRoom = (message: Message): boolean =>
  Object.keys(message.attributes).length + RESERVED_ATTRIBUTES < LIMITS.attributes &&
  fitsLimits(outgoing('-', message, message.attributes), LIMITS.messageBytes - RESERVED_BYTES);
