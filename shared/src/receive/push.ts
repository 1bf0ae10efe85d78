/**
 * Converts an HTTP request to a Message. It accepts wrapped and unwrapped pushes, binary and structured CloudEvents,
 * and first-generation events.
 *
 * Throws PermanentError `INVALID_BODY` for a malformed delivery, and `NOT_FROM_PUBSUB` for any other request.
 */
import type { Message } from '../core/message.ts';
import { isBinaryEvent, isStructuredEvent, readBinaryEvent, readStructuredEvent } from './cloud-event.ts';
import { readEnvelope } from './envelope.ts';
import { type JsonObject, isJsonObject, notFromPubsubError, parseAnyJson, parseJson } from './fields.ts';
import { type Headers, headersOf, type HttpRequest, mediaType } from './http-request.ts';
import { isLegacyEvent, readLegacyEvent } from './legacy-event.ts';
import { headerMessageId, isUnwrapped, readUnwrapped } from './unwrapped.ts';

/** `nowMs` is the arrival time, which replaces a missing publish time. */
export function readPush(request: HttpRequest, nowMs: number): Message {
  const headers = headersOf(request);
  const { rawBody } = request;
  // Checked first, because an unwrapped message may have an attribute named ce-type.
  if (isUnwrapped(headers)) {
    const wrappedPush = findWrappedPush(headers, rawBody);
    return wrappedPush === undefined
      ? readUnwrapped(headers, rawBody, nowMs)
      : readEnvelope(wrappedPush, '', { nowMs });
  }
  if (isStructuredEvent(headers)) return readStructuredEvent(headers, rawBody, nowMs);
  if (isBinaryEvent(headers)) return readBinaryEvent(headers, rawBody, nowMs);
  const body = parseJson(rawBody);
  if (isJsonObject(body)) {
    if (Object.hasOwn(body, 'message')) return readEnvelope(body, '', { nowMs });
    if (isLegacyEvent(body)) return readLegacyEvent(body, nowMs);
  }
  throw notFromPubsubError(describeUnknownBody(rawBody, body));
}

/** Detects a wrapped push that also has metadata headers, by finding the same message ID in the body. */
function findWrappedPush(headers: Headers, rawBody: Uint8Array): JsonObject | undefined {
  const id = headerMessageId(headers);
  if (id === undefined || mediaType(headers) !== 'application/json') return undefined;
  const body = parseAnyJson(rawBody);
  if (!isJsonObject(body) || !isJsonObject(body['message'])) return undefined;
  const { messageId, message_id } = body['message'];
  return messageId === id || message_id === id ? (parseJson(rawBody) as JsonObject) : undefined;
}

function describeUnknownBody(rawBody: Uint8Array, body: unknown): string {
  const expectedText =
    'Expected: a Pub/Sub push {"message":{…},"subscription":"…"} or a CloudEvent that contains one.';
  if (rawBody.length === 0) return `The body is empty. ${expectedText}`;
  if (isJsonObject(body)) return `The body is JSON without a "message". ${expectedText}`;
  return `The body is not a JSON object. ${expectedText} For an unwrapped push, enable write_metadata.`;
}
