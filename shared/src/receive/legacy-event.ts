/**
 * Reads the `{ context, data }` event of a first-generation background function. It does not name the subscription,
 * so the receiver needs the `source` option.
 */
import type { Message } from '../core/message.ts';
import { deliveryFields, readMessage, readTime } from './envelope.ts';
import { field, type Fields, invalidBody, isFields, optionalText, formatValue } from './fields.ts';

export function isLegacyEvent(body: Fields): boolean {
  const { context, data } = body;
  if (!isFields(context) || !isFields(data)) return false;
  const { eventType, resource } = context;
  const service = isFields(resource) ? resource['service'] : undefined;
  return [data['@type'], eventType, service].some((text) => typeof text === 'string' && /pubsub/i.test(text));
}

export function readLegacyEvent(body: Fields, nowMs: number): Message {
  const { context, data } = body;
  if (!isFields(context)) throw invalidBody('context', `is ${formatValue(context)}. Expected: an object`);
  if (!isFields(data)) throw invalidBody('data', `is ${formatValue(data)}. Expected: an object`);
  const messageId = optionalText(field(context, 'eventId', 'event_id'), 'context.eventId');
  if (messageId === undefined) throw invalidBody('context.eventId', 'is missing. Expected: a message ID');
  const eventMs = readTime(field(context, 'timestamp'), 'context.timestamp');
  return {
    ...readMessage({ ...data, messageId }, 'data.', { nowMs, eventMs }),
    ...deliveryFields(undefined, undefined),
  };
}
