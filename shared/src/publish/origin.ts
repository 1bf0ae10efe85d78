/**
 * Tracks when the original message was published. Forwarding, delaying or retrying a message gives it a new publish
 * time, so the first stage writes `originPublishTime` and later stages keep it.
 */
import { ATTRIBUTE, readDeliveryOptions } from '../core/attributes.ts';
import type { Attributes, Message } from '../core/message.ts';
import { parseTimestamp } from '../core/timestamp.ts';

/** Returns `originPublishTime` in milliseconds since the epoch. The epoch itself counts as unset. */
export function originMsOf(attributes: Attributes): number | undefined {
  const text = attributes[ORIGIN_ATTRIBUTE];
  const time = text === undefined ? undefined : parseTimestamp(text);
  return time !== undefined && time > 0 ? time : undefined;
}

/** The earlier of `originPublishTime` and the publish time, so that a publisher cannot claim a later time. */
export const firstPublishMsOf = ({ attributes, publishTime }: Message): number =>
  Math.min(publishTime.getTime(), originMsOf(attributes) ?? Infinity);

/**
 * The `originPublishTime` attribute for an outgoing message. An assumed publish time is not passed on, because
 * readers would mistake it for Pub/Sub's.
 */
export function originOf(
  attributes: Attributes,
  message: Pick<Message, 'publishTime' | 'assumedPublishTime'>,
): Attributes {
  const existingOriginTime = originMsOf(attributes) === undefined ? undefined : attributes[ORIGIN_ATTRIBUTE];
  if (existingOriginTime !== undefined) return { [ORIGIN_ATTRIBUTE]: existingOriginTime };
  return message.assumedPublishTime === undefined
    ? { [ORIGIN_ATTRIBUTE]: message.publishTime.toISOString() }
    : {};
}

/**
 * The due time of a message that was delayed or still asks for a delay, in milliseconds since the epoch. A `delay` does
 * not count from an assumed publish time here. Throws PermanentError `INVALID_ATTRIBUTE`.
 */
export function dueMsOf(message: Message): number | undefined {
  const { attributes, assumedPublishTime } = message;
  const isAssumed = assumedPublishTime !== undefined && attributes[ATTRIBUTE.delay] !== undefined;
  const requestedMs = isAssumed ? undefined : readDeliveryOptions(message).deliverAtMs;
  const appliedMs = parseTimestamp(attributes[ATTRIBUTE.deliveredAfter] ?? '');
  const dueMs = Math.max(requestedMs ?? 0, appliedMs ?? 0);
  return dueMs > 0 ? dueMs : undefined;
}

const ORIGIN_ATTRIBUTE = ATTRIBUTE.originPublishTime;
