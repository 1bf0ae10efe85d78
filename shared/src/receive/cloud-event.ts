/**
 * Reads CloudEvents that carry a Pub/Sub message. A binary event has `ce-` headers, as Eventarc sends them, and a
 * structured event is one JSON object. In both, the event's data is the body of a wrapped push.
 */
import type { Message } from '../core/message.ts';
import { readEnvelope, readTime } from './envelope.ts';
import {
  decodeBase64,
  type Fields,
  invalidBody,
  isFields,
  parseJson,
  formatValue,
  typeName,
} from './fields.ts';
import { type Headers, mediaType } from './http-request.ts';

/** https://github.com/googleapis/google-cloudevents (`MessagePublishedData`). */
export const EVENT_TYPE = 'google.cloud.pubsub.topic.v1.messagePublished';
const STRUCTURED = 'application/cloudevents';

export const isBinaryEvent = (headers: Headers): boolean =>
  headers.has('ce-type') || headers.has('ce-id') || headers.has('ce-specversion');

export const isStructuredEvent = (headers: Headers): boolean => mediaType(headers).startsWith(STRUCTURED);

export function readBinaryEvent(headers: Headers, rawBody: Uint8Array, nowMs: number): Message {
  checkType(headers.get('ce-type'), 'Header ce-type');
  const body = parseJson(rawBody);
  if (!isFields(body)) throw invalidBody('The body', 'of a CloudEvent is not a JSON object in UTF-8');
  return readEnvelope(body, '', { nowMs, eventMs: readTime(headers.get('ce-time'), 'Header ce-time') });
}

export function readStructuredEvent(headers: Headers, rawBody: Uint8Array, nowMs: number): Message {
  if (mediaType(headers) !== `${STRUCTURED}+json`) {
    throw invalidBody(
      'Header content-type',
      `is ${formatValue(mediaType(headers))}. Expected: ${STRUCTURED}+json`,
    );
  }
  const event = parseJson(rawBody);
  if (!isFields(event)) throw invalidBody('The body', 'of a CloudEvent is not a JSON object in UTF-8');
  checkType(event['type'], 'type');
  const eventMs = readTime(event['time'] ?? undefined, 'time');
  return readEnvelope(eventData(event), 'data.', { nowMs, eventMs });
}

function eventData(event: Fields): Fields {
  const { data, data_base64: encoded } = event;
  const value = encoded === undefined ? data : parseJson(decodeBase64(encoded, 'data_base64'));
  if (isFields(value)) return value;
  if (encoded !== undefined) throw invalidBody('data_base64', 'does not contain a JSON object in UTF-8');
  throw invalidBody('data', `is ${typeName(data)}. Expected: an object with a message`);
}

function checkType(type: unknown, path: string): void {
  if (type !== EVENT_TYPE) throw invalidBody(path, `is ${formatValue(type)}. Expected: ${EVENT_TYPE}`);
}
