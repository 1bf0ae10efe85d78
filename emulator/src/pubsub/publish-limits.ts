/**
 * The documented limits of a publish request, with sizes in bytes:
 * https://cloud.google.com/pubsub/quotas#resource_limits
 *
 * A request that exceeds a limit is rejected before any of its messages is stored.
 */
import { invalidArgument } from '../edge/status.ts';
import type { PubsubMessage } from './wire.ts';

const MAX_MESSAGES = 1000;
/** "10 MB" in decimal bytes, which is the number in the real service's error message. */
const MAX_REQUEST_BYTES = 10_000_000;
const MAX_ATTRIBUTES = 100;
const MAX_KEY_BYTES = 256;
const MAX_VALUE_BYTES = 1024;
const MAX_ORDERING_KEY_BYTES = 1024;
/** Google's clients set this attribute if tracing is enabled. All other keys that start with "goog" are reserved. */
const CLIENT_TRACE_ATTRIBUTE = 'googclient_traceparent';

const QUOTAS_HINT = 'Refer to https://cloud.google.com/pubsub/quotas for more information.';

/** Returns the size of the data and attributes, which is the size used by flow control and the request limit. */
export function messageBytes(message: PubsubMessage): number {
  let bytes = message.data.length;
  for (const [key, value] of Object.entries(message.attributes)) {
    bytes += Buffer.byteLength(key) + Buffer.byteLength(value);
  }
  return bytes;
}

/** Throws INVALID_ARGUMENT with a message that names the oversized, empty or reserved field. */
export function assertPublishable(messages: readonly PubsubMessage[]): void {
  if (messages.length === 0) throw invalidArgument('The publish request holds no messages.');
  if (messages.length > MAX_MESSAGES) throw tooLargeError('message_count', messages.length, MAX_MESSAGES);
  const [{ orderingKey } = { orderingKey: '' }] = messages;
  let bytes = 0;
  for (const message of messages) {
    assertMessage(message);
    if (message.orderingKey !== orderingKey) {
      throw invalidArgument(
        'In a single publish request all messages must have no ordering key or they must all have the same ordering key.',
      );
    }
    bytes += messageBytes(message);
  }
  if (bytes > MAX_REQUEST_BYTES) throw tooLargeError('request_size', bytes, MAX_REQUEST_BYTES);
}

function assertMessage({ data, attributes, orderingKey }: PubsubMessage): void {
  const entries = Object.entries(attributes);
  if (data.length === 0 && entries.length === 0) {
    throw invalidArgument(
      'One or more messages in the publish request is empty. Each message must contain either non-empty data, or at least one attribute.',
    );
  }
  if (entries.length > MAX_ATTRIBUTES) throw tooLargeError('attribute_count', entries.length, MAX_ATTRIBUTES);
  for (const [key, value] of entries) {
    if (key === '') throw invalidArgument('An attribute key in the request is empty.');
    assertMaxBytes(`The key of the attribute "${truncateKey(key)}" in the request`, key, MAX_KEY_BYTES);
    assertMaxBytes(`The value of the attribute "${truncateKey(key)}" in the request`, value, MAX_VALUE_BYTES);
    if (key.toLowerCase().startsWith('goog') && key !== CLIENT_TRACE_ATTRIBUTE) {
      throw invalidArgument(
        `The attribute key "${key}" in the request is reserved: keys must not begin with "goog".`,
      );
    }
  }
  assertMaxBytes('The ordering key in the request', orderingKey, MAX_ORDERING_KEY_BYTES);
}

function assertMaxBytes(subject: string, text: string, limit: number): void {
  const size = Buffer.byteLength(text);
  if (size > limit) {
    throw invalidArgument(
      `${subject} is too long. The size is ${size} bytes, but the maximum allowed is ${limit}. ${QUOTAS_HINT}`,
    );
  }
}

const truncateKey = (key: string): string => (key.length > 64 ? `${key.slice(0, 64)}…` : key);

const tooLargeError = (subject: string, value: number, limit: number): Error =>
  invalidArgument(
    `The value for ${subject} is too large. You passed ${value} in the request, but the maximum value is ${limit}. ${QUOTAS_HINT}`,
  );
