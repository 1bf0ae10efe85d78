/**
 * Reads CloudEvents that carry a Pub/Sub message. A binary event has `ce-` headers, as Eventarc sends them, and a
 * structured event is one JSON object. In both, the event's data is the body of a wrapped push.
 */
import type { Message } from '../core/message.ts';
import { readEnvelope, readTime } from './envelope.ts';
import {
  decodeBase64,
  type JsonObject,
  invalidBodyError,
  isJsonObject,
  parseJson,
  formatValue,
  typeName,
} from './fields.ts';
import { type Headers, mediaType } from './http-request.ts';

/** https://github.com/googleapis/google-cloudevents (`MessagePublishedData`). */
export const PUBSUB_EVENT_TYPE = 'google.cloud.pubsub.topic.v1.messagePublished';
const STRUCTURED_EVENT_MEDIA_TYPE = 'application/cloudevents';

export const isBinaryEvent = (headers: Headers): boolean =>
  headers.has('ce-type') || headers.has('ce-id') || headers.has('ce-specversion');

export const isStructuredEvent = (headers: Headers): boolean =>
  mediaType(headers).startsWith(STRUCTURED_EVENT_MEDIA_TYPE);

export function readBinaryEvent(headers: Headers, rawBody: Uint8Array, nowMs: number): Message {
  checkEventType(headers.get('ce-type'), 'Header ce-type');
  const body = parseJson(rawBody);
  if (!isJsonObject(body))
    throw invalidBodyError('The body', 'of a CloudEvent is not a JSON object in UTF-8');
  return readEnvelope(body, '', { nowMs, eventMs: readTime(headers.get('ce-time'), 'Header ce-time') });
}

export function readStructuredEvent(headers: Headers, rawBody: Uint8Array, nowMs: number): Message {
  if (mediaType(headers) !== `${STRUCTURED_EVENT_MEDIA_TYPE}+json`) {
    throw invalidBodyError(
      'Header content-type',
      `is ${formatValue(mediaType(headers))}. Expected: ${STRUCTURED_EVENT_MEDIA_TYPE}+json`,
    );
  }
  const event = parseJson(rawBody);
  if (!isJsonObject(event))
    throw invalidBodyError('The body', 'of a CloudEvent is not a JSON object in UTF-8');
  checkEventType(event['type'], 'type');
  const eventMs = readTime(event['time'] ?? undefined, 'time');
  return readEnvelope(eventData(event), 'data.', { nowMs, eventMs });
}

function eventData(event: JsonObject): JsonObject {
  const { data, data_base64: base64Data } = event;
  const value = base64Data === undefined ? data : parseJson(decodeBase64(base64Data, 'data_base64'));
  if (isJsonObject(value)) return value;
  if (base64Data !== undefined)
    throw invalidBodyError('data_base64', 'does not contain a JSON object in UTF-8');
  throw invalidBodyError('data', `is ${typeName(data)}. Expected: an object with a message`);
}

function checkEventType(type: unknown, path: string): void {
  if (type !== PUBSUB_EVENT_TYPE)
    throw invalidBodyError(path, `is ${formatValue(type)}. Expected: ${PUBSUB_EVENT_TYPE}`);
}
