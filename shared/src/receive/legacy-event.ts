/**
 * Reads the `{ context, data }` event of a first-generation background function. It does not name the subscription,
 * so the receiver needs the `source` option.
 */
import type { Message } from '../core/message.ts';
import { deliveryFields, readMessage, readTime } from './envelope.ts';
import {
  field,
  type JsonObject,
  invalidBodyError,
  isJsonObject,
  optionalText,
  formatValue,
} from './fields.ts';

export function isLegacyEvent(body: JsonObject): boolean {
  const { context, data } = body;
  if (!isJsonObject(context) || !isJsonObject(data)) return false;
  const { eventType, resource } = context;
  const service = isJsonObject(resource) ? resource['service'] : undefined;
  return [data['@type'], eventType, service].some((text) => typeof text === 'string' && /pubsub/i.test(text));
}

export function readLegacyEvent(body: JsonObject, nowMs: number): Message {
  const { context, data } = body;
  if (!isJsonObject(context))
    throw invalidBodyError('context', `is ${formatValue(context)}. Expected: an object`);
  if (!isJsonObject(data)) throw invalidBodyError('data', `is ${formatValue(data)}. Expected: an object`);
  const messageId = optionalText(field(context, 'eventId', 'event_id'), 'context.eventId');
  if (messageId === undefined)
    throw invalidBodyError('context.eventId', 'is missing. Expected: a message ID');
  const eventMs = readTime(field(context, 'timestamp'), 'context.timestamp');
  return {
    ...readMessage({ ...data, messageId }, 'data.', { nowMs, eventMs }),
    ...deliveryFields(undefined, undefined),
  };
}
