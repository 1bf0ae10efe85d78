/**
 * Reads the `{ message, subscription, deliveryAttempt }` body of a wrapped push, which Eventarc's events also
 * contain.
 *
 * Field names may be in camel case or snake case, and camel case takes precedence. A missing publish time is replaced
 * by the event's time or the arrival time (publish-time.ts).
 */
import type { Attributes, Message } from '../core/message.ts';
import { parseTimestamp } from '../core/timestamp.ts';
import { publishTimeOf } from './publish-time.ts';
import {
  decodeBase64,
  field,
  type JsonObject,
  invalidBodyError,
  isJsonObject,
  optionalText,
  formatValue,
  typeName,
} from './fields.ts';

/** The fallbacks for a missing publish time. */
export type Arrival = Readonly<{
  /** The wall clock of the process. */
  nowMs: number;
  /** The time of the enclosing event, if there is one. */
  eventMs?: number | undefined;
}>;

/** `path` precedes the names of fields in errors. */
export function readEnvelope(body: JsonObject, path: string, arrival: Arrival): Message {
  const { message } = body;
  if (!isJsonObject(message))
    throw invalidBodyError(`${path}message`, `is ${typeName(message)}. Expected: an object`);
  return {
    ...readMessage(message, `${path}message.`, arrival),
    ...deliveryFields(
      body['deliveryAttempt'] ?? body['delivery_attempt'],
      optionalText(body['subscription'], `${path}subscription`),
    ),
  };
}

/** The message alone, in the JSON form of `google.pubsub.v1.PubsubMessage`. */
export function readMessage(message: JsonObject, path: string, { nowMs, eventMs }: Arrival): Message {
  const id = optionalText(field(message, 'messageId', 'message_id'), `${path}messageId`);
  if (id === undefined) throw invalidBodyError(`${path}messageId`, 'is missing. Expected: a message ID');
  const orderingKey = optionalText(field(message, 'orderingKey', 'ordering_key'), `${path}orderingKey`);
  const publishTimeMs = readTime(field(message, 'publishTime', 'publish_time'), `${path}publishTime`);
  return {
    id,
    data: decodeBase64(message['data'], `${path}data`),
    attributes: readAttributes(message['attributes'], `${path}attributes`),
    ...publishTimeOf([publishTimeMs, eventMs], nowMs),
    ...(orderingKey !== undefined && { orderingKey }),
  };
}

/** Returns a Message's delivery fields, and omits those without a value. */
export function deliveryFields(
  attempt: unknown,
  subscription: string | undefined,
): Pick<Message, 'deliveryAttempt' | 'subscription'> {
  const attemptNumber = typeof attempt === 'string' ? Number(attempt) : attempt;
  // Emulators send 0 if the subscription has no dead-letter policy.
  const isValidAttempt =
    typeof attemptNumber === 'number' && Number.isSafeInteger(attemptNumber) && attemptNumber > 0;
  return {
    ...(isValidAttempt && { deliveryAttempt: attemptNumber }),
    ...(subscription !== undefined && { subscription }),
  };
}

/** Returns milliseconds since the epoch, or undefined for an absent value. Throws for an invalid time. */
export function readTime(value: unknown, path: string): number | undefined {
  if (value === undefined || value === '') return undefined;
  const time = typeof value === 'string' ? parseTimestamp(value) : undefined;
  if (time === undefined)
    throw invalidBodyError(path, `is ${formatValue(value)}. Expected: an RFC 3339 time`);
  return time;
}

function readAttributes(value: unknown, path: string): Attributes {
  if (value === undefined || value === null) return {};
  if (!isJsonObject(value))
    throw invalidBodyError(path, `is ${typeName(value)}. Expected: an object of strings`);
  for (const [key, text] of Object.entries(value)) {
    const name = `${path}[${formatValue(key)}]`;
    if (typeof text !== 'string') throw invalidBodyError(name, `is ${formatValue(text)}. Expected: a string`);
    if (!key.isWellFormed() || !text.isWellFormed()) {
      throw invalidBodyError(name, 'contains half a surrogate pair');
    }
  }
  // Object.fromEntries treats a key named __proto__ like any other key.
  return Object.fromEntries(Object.entries(value)) as Attributes;
}
