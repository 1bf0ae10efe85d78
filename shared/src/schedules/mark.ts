/**
 * A one-time schedule loses its `scheduleKey` when it is scheduled. The *mark* names its ledger entry instead, so that
 * Desk finds its dead letters by that key.
 *
 * A subscriber's mark is the bare ID, and also lets a cancellation stop the message's retries. Any other mark travels
 * on to programs that may copy it to a new message, so a slash and a hash of the message's `dedupId` follow the ID.
 */
import { ATTRIBUTE, occurrenceMsOf, omitAttributes } from '../core/attributes.ts';
import { shortHash } from '../core/hash.ts';
import { type Attributes, fitsLimits, LIMITS, type Message } from '../core/message.ts';
import { SCHEDULE_MARK } from '../core/own-attributes.ts';
import { outgoing } from '../publish/annotate.ts';

const ENTRY_ID_PATTERN = /^[\w-]{43}$/;
/** The mark leaves this room for the attributes of a delay, a retry and a dead letter, which matter more. */
const RESERVED_ATTRIBUTES = 16;
const RESERVED_BYTES = 8_192;

const asEntryId = (text = ''): string | undefined => (ENTRY_ID_PATTERN.test(text) ? text : undefined);

const forwardedMark = (id: string, dedupId: string): string => `${id}/${shortHash(dedupId)}`;

export const hasSubscriberMark = (attributes: Attributes): boolean =>
  asEntryId(attributes[SCHEDULE_MARK]) !== undefined;

/** Returns the ID of the entry whose cancellation can stop the message's retries. An occurrence has it in its `dedupId`. */
export function entryIdOf(attributes: Attributes): string | undefined {
  const isOccurrence = occurrenceMsOf(attributes) !== undefined;
  const occurrenceOwner = isOccurrence ? attributes[ATTRIBUTE.dedupId]?.split('/')[0] : undefined;
  return asEntryId(attributes[SCHEDULE_MARK]) ?? asEntryId(occurrenceOwner);
}

/** Returns the ID of the entry that published the message, in any consumer. */
export function publishingEntryIdOf(attributes: Attributes): string | undefined {
  const { [SCHEDULE_MARK]: mark = '', [ATTRIBUTE.dedupId]: dedupId = '' } = attributes;
  const [id = ''] = mark.split('/');
  return mark === forwardedMark(id, dedupId) ? id : entryIdOf(attributes);
}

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
export const withForwardedMark = (message: Message, id: string, dedupId: string): Message =>
  message.attributes[SCHEDULE_MARK] === id ? message : withMark(message, forwardedMark(id, dedupId));

const hasRoom = (message: Message): boolean =>
  Object.keys(message.attributes).length + RESERVED_ATTRIBUTES < LIMITS.attributes &&
  fitsLimits(outgoing('-', message, message.attributes), LIMITS.messageBytes - RESERVED_BYTES);
