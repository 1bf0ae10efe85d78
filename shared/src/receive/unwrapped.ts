/**
 * Reads an unwrapped push (https://cloud.google.com/pubsub/docs/payload-unwrapping). The body is the message's data,
 * attributes are HTTP headers, and `write_metadata` adds the `x-goog-pubsub-` headers.
 *
 * Header names are case-insensitive, so `tenantId` arrives as `tenantid`. Only the wire contract's names get their
 * case back. Attributes that are named like transport or platform headers are ignored, because they cannot be told
 * apart from the real headers.
 */
import { ATTRIBUTE } from '../core/attributes.ts';
import type { Attributes, Message } from '../core/message.ts';
import { deliveryFields, readTime } from './envelope.ts';
import { invalidBodyError, optionalText } from './fields.ts';
import type { Headers } from './http-request.ts';
import { publishTimeOf } from './publish-time.ts';
import { hasScheduleEnd } from '../core/schedule-end.ts';

const PUBSUB_HEADER_PREFIX = 'x-goog-pubsub-';

/** Headers of HTTP, of proxies and of Google's front ends. */
const TRANSPORT_HEADERS: ReadonlySet<string> = new Set(
  (
    'accept accept-charset accept-encoding accept-language authorization cache-control connection ' +
    'content-encoding content-length content-type cookie date expect forwarded from function-execution-id host ' +
    'keep-alive origin pragma proxy-authorization proxy-connection referer te traceparent tracestate trailer ' +
    'transfer-encoding upgrade user-agent via'
  ).split(' '),
);
const PLATFORM_HEADER_PATTERN =
  /^(x-goog-|x-google-|x-forwarded-|x-appengine-|x-serverless-|x-cloud-|x-cloudtasks-|x-envoy-|sec-fetch-|:)/;

const ATTRIBUTE_BY_LOWERCASE_NAME = new Map<string, string>(
  Object.values(ATTRIBUTE).map((name) => [name.toLowerCase(), name]),
);

export const isUnwrapped = (headers: Headers): boolean =>
  [...headers.keys()].some((name) => name.startsWith(PUBSUB_HEADER_PREFIX));

/** Returns the message ID from the headers, if there is one. */
export const headerMessageId = (headers: Headers): string | undefined =>
  headers.get(`${PUBSUB_HEADER_PREFIX}message-id`);

export function readUnwrapped(headers: Headers, rawBody: Uint8Array, nowMs: number): Message {
  const readHeader = (name: string): string | undefined => optionalText(headers.get(name), `Header ${name}`);
  const id = readHeader(`${PUBSUB_HEADER_PREFIX}message-id`);
  if (id === undefined)
    throw invalidBodyError(`Header ${PUBSUB_HEADER_PREFIX}message-id`, 'is missing. Expected: a message ID');
  const orderingKey = readHeader(`${PUBSUB_HEADER_PREFIX}ordering-key`) ?? readHeader('x-goog-ordering-key');
  const publishTimeHeader = `${PUBSUB_HEADER_PREFIX}publish-time`;
  return {
    id,
    data: Buffer.from(rawBody.buffer, rawBody.byteOffset, rawBody.byteLength),
    attributes: headerAttributes(headers),
    ...publishTimeOf([readTime(readHeader(publishTimeHeader), `Header ${publishTimeHeader}`)], nowMs),
    ...(orderingKey !== undefined && { orderingKey: decodeUtf8Header(orderingKey) }),
    ...deliveryFields(
      headers.get(`${PUBSUB_HEADER_PREFIX}delivery-attempt`),
      readHeader(`${PUBSUB_HEADER_PREFIX}subscription-name`),
    ),
  };
}

/** Returns all headers except those of the transport and the platform. */
export function headerAttributes(headers: Headers): Attributes {
  const attributes = [...headers].filter(
    ([name]) => !TRANSPORT_HEADERS.has(name) && !PLATFORM_HEADER_PATTERN.test(name),
  );
  const restored = Object.fromEntries(
    attributes.map(([name, value]) => [
      ATTRIBUTE_BY_LOWERCASE_NAME.get(name) ?? name,
      decodeUtf8Header(value),
    ]),
  );
  // An attribute that ends no schedule is the publisher's own, so its name stays in lowercase.
  const { [ATTRIBUTE.scheduleUntil]: end, ...others } = restored;
  // A selector may add the `scheduleKey` later.
  const mayEndSchedule = hasScheduleEnd({ [ATTRIBUTE.scheduleKey]: 'selected', ...restored });
  return end === undefined || mayEndSchedule ? restored : { ...others, scheduleuntil: end };
}

/** HTTP stacks decode header bytes as Latin-1. If the bytes are valid UTF-8, decode them as UTF-8 instead. */
function decodeUtf8Header(value: string): string {
  if (!/[\u0080-\u00ff]/.test(value) || /[\u0100-\uffff]/.test(value)) return value;
  try {
    return new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(Buffer.from(value, 'latin1'));
  } catch {
    return value;
  }
}
