/**
 * The message types and Pub/Sub's limits. Message data stays bytes from end to end, so forwarding never changes it.
 *
 * Limits count UTF-8 bytes, as Pub/Sub does. The library checks them itself, because some emulators do not.
 */
import { PermanentError } from './errors.ts';

/** The attributes of a Pub/Sub message, by name. */
export type Attributes = Readonly<Record<string, string>>;

/** A received message. It has the same form for pull, push and CloudEvent delivery. */
export type Message = Readonly<{
  /** The message ID, which is unique only within its topic. */
  id: string;
  data: Buffer;
  attributes: Attributes;
  /** Pub/Sub's ordering key. It is absent if the message has none. */
  orderingKey?: string;
  /** The publish time that Pub/Sub assigned, rounded up to the millisecond. */
  publishTime: Date;
  /**
   * Present if `publishTime` is the arrival time rather than Pub/Sub's. The delivery then had no usable publish time,
   * or one that was more than a day in the future.
   */
  assumedPublishTime?: 'not set' | 'too far ahead';
  /** The number of this delivery, starting at 1. It is absent if the subscription has no dead-letter policy. */
  deliveryAttempt?: number;
  /** The subscription that delivered the message, as `projects/…/subscriptions/…`. */
  subscription?: string;
}>;

/** A message to publish. Use `outgoing` to create one with attributes such as `dedupId` or `delay`. */
export type OutgoingMessage = Readonly<{
  /** A topic ID in the publisher's project, or `projects/…/topics/…`. */
  topic: string;
  data: Uint8Array;
  attributes: Attributes;
  orderingKey?: string;
}>;

/** Pub/Sub's limits for one message: https://cloud.google.com/pubsub/quotas#resource_limits */
export const LIMITS = {
  attributes: 100,
  attributeKeyBytes: 256,
  attributeValueBytes: 1_024,
  orderingKeyBytes: 1_024,
  /** The limit for data and attributes together. Google's "10 MB" is read as the smaller, decimal value. */
  messageBytes: 10_000_000,
} as const;

export const byteLength = (text: string): number => Buffer.byteLength(text, 'utf8');

/** Pub/Sub reserves attribute names that start with `goog`, in any case, and rejects a publish that has one. */
export const isReserved = (key: string): boolean => /^goog/i.test(key);

/** The message's size including its ordering key. Use it to fill a request or to check for spare room. */
export function messageBytes(message: Pick<OutgoingMessage, 'data' | 'attributes' | 'orderingKey'>): number {
  return dataAndAttributeBytes(message) + byteLength(message.orderingKey ?? '');
}

/** Whether the message is within the limits on attribute count and total size. */
export const fitsLimits = (message: OutgoingMessage, maxBytes: number): boolean =>
  Object.keys(message.attributes).length <= LIMITS.attributes && messageBytes(message) <= maxBytes;

/**
 * The size that counts toward the limit. The ordering key is excluded, or a full message could not be dead-lettered.
 */
function dataAndAttributeBytes({ data, attributes }: Pick<OutgoingMessage, 'data' | 'attributes'>): number {
  return Object.entries(attributes).reduce(
    (sum, [key, value]) => sum + byteLength(key) + byteLength(value),
    data.length,
  );
}

/** Throws a PermanentError that names the field if a JavaScript caller passed a value of the wrong type. */
export function checkTypes(message: OutgoingMessage): void {
  const uncheckedMessage: unknown = message;
  if (typeof uncheckedMessage !== 'object' || uncheckedMessage === null) {
    throw permanentError(
      'INVALID_MESSAGE',
      `The message is of type ${typeName(uncheckedMessage)}. Expected: an object with topic, data and attributes.`,
    );
  }
  if (!(message.data instanceof Uint8Array)) {
    throw permanentError(
      'INVALID_MESSAGE',
      `data is of type ${typeName(message.data)}. Expected: a Buffer or Uint8Array.`,
    );
  }
  if (typeof message.topic !== 'string' || message.topic === '') {
    throw permanentError(
      'INVALID_MESSAGE',
      `topic is ${JSON.stringify(message.topic)}. Expected: a topic name.`,
    );
  }
  const attributes: unknown = message.attributes;
  // A Map would look empty to spread syntax and to Object.entries.
  if (typeof attributes !== 'object' || attributes === null || Symbol.iterator in attributes) {
    throw permanentError(
      'INVALID_ATTRIBUTE',
      `attributes is of type ${typeName(attributes)}. Expected: a plain object.`,
    );
  }
  for (const [key, value] of Object.entries(attributes)) checkAttributeIsString(key, value);
}

/**
 * Checks a message against Pub/Sub's limits before you publish it. Throws a PermanentError that names the field, its
 * size and the limit. `maxBytes` overrides the size limit.
 *
 * @example
 * checkOutgoing({ topic: 'out', data: Buffer.from('x'), attributes: { tenant: 'a' } });
 */
export function checkOutgoing(message: OutgoingMessage, maxBytes: number = LIMITS.messageBytes): void {
  checkTypes(message);
  const entries = Object.entries(message.attributes);
  if (message.data.length === 0 && entries.length === 0) {
    throw permanentError(
      'EMPTY_MESSAGE',
      'The message has neither data nor attributes. Pub/Sub requires at least one of them.',
    );
  }
  if (entries.length > LIMITS.attributes) {
    throw limitExceededError(`The message has ${entries.length} attributes`, `${LIMITS.attributes}`);
  }
  for (const [key, value] of entries) checkAttribute(key, value);
  const orderingKey: unknown = message.orderingKey ?? '';
  if (typeof orderingKey !== 'string' || !isWellFormed(orderingKey)) {
    throw permanentError('INVALID_MESSAGE', 'orderingKey is not a well-formed string.');
  }
  if (byteLength(orderingKey) > LIMITS.orderingKeyBytes) {
    throw limitExceededError(
      `orderingKey has ${byteLength(orderingKey)} bytes`,
      `${LIMITS.orderingKeyBytes} bytes`,
    );
  }
  const size = dataAndAttributeBytes(message);
  if (size > maxBytes)
    throw limitExceededError(`The data and attributes have ${size} bytes`, `${maxBytes} bytes`);
}

function checkAttributeIsString(key: string, value: unknown): void {
  if (typeof value === 'string') return;
  throw permanentError(
    'INVALID_ATTRIBUTE',
    `The value of attribute ${quoteKey(key)} is of type ${typeName(value)}. Expected: a string.`,
  );
}

function checkAttribute(key: string, value: string): void {
  const name = quoteKey(key);
  if (key === '')
    throw permanentError('INVALID_ATTRIBUTE', 'An attribute has an empty key. Expected: 1 to 256 bytes.');
  if (isReserved(key)) {
    throw permanentError(
      'RESERVED_ATTRIBUTE',
      `Attribute ${name} begins with "goog", which Pub/Sub reserves. Rename the attribute.`,
    );
  }
  if (!isWellFormed(key) || !isWellFormed(value)) {
    throw permanentError(
      'INVALID_ATTRIBUTE',
      `Attribute ${name} contains half a surrogate pair. Expected: well-formed Unicode.`,
    );
  }
  if (byteLength(key) > LIMITS.attributeKeyBytes) {
    throw limitExceededError(
      `Attribute key ${name} has ${byteLength(key)} bytes`,
      `${LIMITS.attributeKeyBytes} bytes`,
    );
  }
  if (byteLength(value) > LIMITS.attributeValueBytes) {
    throw limitExceededError(
      `The value of attribute ${name} has ${byteLength(value)} bytes`,
      `${LIMITS.attributeValueBytes} bytes`,
    );
  }
}

const quoteKey = (key: string): string => JSON.stringify(key.length > 80 ? `${key.slice(0, 80)}…` : key);
const typeName = (value: unknown): string => (value === null ? 'null' : typeof value);
const isWellFormed = (text: string): boolean => text.isWellFormed();
const permanentError = (code: string, message: string): PermanentError => new PermanentError(code, message);
const limitExceededError = (problem: string, limit: string): PermanentError =>
  new PermanentError('LIMIT_EXCEEDED', `${problem}. The limit is ${limit}.`);

/** A delivery may name the project by its ID or by its number. A message without a subscription matches. */
export const arrivesThrough = (
  name: string,
  { subscription = name }: Pick<Message, 'subscription'>,
): boolean => subscription.split('/').at(-1) === name.split('/').at(-1);
