/**
 * When the publisher's own message was published. The first stage of the toolkit writes it on what it hands on, and
 * later stages keep it: a message that is forwarded, delayed or sent again has a new publish time each time.
 */
import { ATTRIBUTE, parseDeliveryOptions } from '../core/attributes.ts';
import type { Attributes, Message } from '../core/message.ts';
import { parseTimestamp } from '../core/timestamp.ts';

/** What an earlier stage wrote, milliseconds since the epoch. The epoch itself is a default and no time. */
export function originMsOf(attributes: Attributes): number | undefined {
  const text = attributes[NAME];
  const time = text === undefined ? undefined : parseTimestamp(text);
  return time !== undefined && time > 0 ? time : undefined;
}

/**
 * To be written on a message that goes out with `attributes`: the time of its first publish, which an earlier stage may
 * have written. A publish time that was only assumed is not passed on: a reader would take it for the server's.
 */
export function originOf(
  attributes: Attributes,
  message: Pick<Message, 'publishTime' | 'assumedPublishTime'>,
): Attributes {
  const earlier = originMsOf(attributes) === undefined ? undefined : attributes[NAME];
  if (earlier !== undefined) return { [NAME]: earlier };
  return message.assumedPublishTime === undefined ? { [NAME]: message.publishTime.toISOString() } : {};
}

/**
 * The due time of a message that was delayed or still asks for a delay, in milliseconds since the epoch. A `delay` does
 * not count from an assumed publish time here. Throws PermanentError `INVALID_ATTRIBUTE`.
 */
export function dueMsOf(message: Message): number | undefined {
  const { attributes, assumedPublishTime } = message;
  const isAssumed = assumedPublishTime !== undefined && attributes[ATTRIBUTE.delay] !== undefined;
  const askedMs = isAssumed ? undefined : parseDeliveryOptions(message).deliverAtMs;
  const appliedMs = parseTimestamp(attributes[ATTRIBUTE.deliveredAfter] ?? '');
  const dueMs = Math.max(askedMs ?? 0, appliedMs ?? 0);
  return dueMs > 0 ? dueMs : undefined;
}

const NAME = ATTRIBUTE.originPublishTime;
