/**
 * Converts a message into the HTTP request for a push endpoint. The formats are described at
 * https://cloud.google.com/pubsub/docs/push#receive_push and https://cloud.google.com/pubsub/docs/payload-unwrapping
 */
import { validateHeaderName, validateHeaderValue } from 'node:http';
import type { Lease } from '../delivery/lease.ts';
import type { PubsubMessage, PushConfig } from '../wire.ts';

export type PushRequest = Readonly<{
  body: Buffer;
  headers: Readonly<Record<string, string>>;
  /** One log line for each attribute or ordering key that could not be sent as an HTTP header. */
  left: readonly string[];
}>;

/** Framing and hop-by-hop headers. A message attribute must not be able to set them. */
const RESERVED_HEADERS = new Set([
  'connection',
  'content-length',
  'expect',
  'host',
  'http2-settings',
  'keep-alive',
  'proxy-authenticate',
  'proxy-authorization',
  'proxy-connection',
  'te',
  'trailer',
  'transfer-encoding',
  'upgrade',
]);

export function pushRequest(lease: Lease, config: PushConfig, subscription: string): PushRequest {
  const { entry, deliveryAttempt } = lease;
  const publishTime = new Date(entry.publishTimeMs).toISOString();
  return config.noWrapper
    ? toUnwrappedRequest(entry.message, publishTime, subscription, config.noWrapper.writeMetadata)
    : toWrappedRequest(entry.message, publishTime, subscription, deliveryAttempt);
}

function toWrappedRequest(
  { data, attributes, messageId, orderingKey }: PubsubMessage,
  publishTime: string,
  subscription: string,
  deliveryAttempt: number,
): PushRequest {
  // Empty fields are omitted, as in protobuf's JSON encoding.
  const message = {
    ...(Object.keys(attributes).length > 0 && { attributes }),
    ...(data.length > 0 && { data: data.toString('base64') }),
    messageId,
    message_id: messageId,
    ...(orderingKey !== '' && { orderingKey }),
    publishTime,
    publish_time: publishTime,
  };
  const body = Buffer.from(
    JSON.stringify({ ...(deliveryAttempt > 0 && { deliveryAttempt }), message, subscription }),
  );
  return { body, headers: withStandardHeaders(body, { 'content-type': 'application/json' }), left: [] };
}

function toUnwrappedRequest(
  { data, attributes, messageId, orderingKey }: PubsubMessage,
  publishTime: string,
  subscription: string,
  writeMetadata: boolean,
): PushRequest {
  const headers = new Map<string, string>();
  const omissions: string[] = [];
  /** Adds a header, or records why it was omitted. `description` describes the value in that log message. */
  const addHeader = (description: string, name: string, value: string): void => {
    const problem =
      findHeaderProblem(name, value) ?? (headers.has(name.toLowerCase()) ? CASE_CONFLICT_REASON : undefined);
    if (problem === undefined) headers.set(name.toLowerCase(), encodeHeaderValue(value));
    else omissions.push(`${description} is not among its headers: ${problem}`);
  };
  if (writeMetadata) {
    for (const [name, value] of Object.entries(attributes)) {
      const description = `the attribute ${JSON.stringify(name)}`;
      if (METADATA_HEADER_PATTERN.test(name))
        omissions.push(`${description} is not among its headers: Pub/Sub’s own has that name`);
      else addHeader(description, name, value);
    }
    headers.set('x-goog-pubsub-message-id', messageId);
    headers.set('x-goog-pubsub-publish-time', publishTime);
    headers.set('x-goog-pubsub-subscription-name', subscription);
    if (orderingKey !== '') addHeader('the ordering key', 'x-goog-pubsub-ordering-key', orderingKey);
  }
  // Body parsers skip a body without a content type, so add a default unless an attribute sets the type.
  if (!headers.has('content-type')) headers.set('content-type', 'application/octet-stream');
  return { body: data, headers: withStandardHeaders(data, Object.fromEntries(headers)), left: omissions };
}

const withStandardHeaders = (body: Buffer, headers: Record<string, string>): Record<string, string> => ({
  ...headers,
  'content-length': String(body.length),
  'user-agent': headers['user-agent'] ?? 'CloudPubSub-Google',
});

const METADATA_HEADER_PATTERN = /^x-goog-pubsub-(?:message-id|publish-time|subscription-name|ordering-key)$/i;
const CASE_CONFLICT_REASON =
  'another attribute has the name in another case, which headers do not distinguish';

/** Node writes each header character as one byte, so pass it the UTF-8 bytes as a Latin-1 string. */
const encodeHeaderValue = (value: string): string => Buffer.from(value, 'utf8').toString('latin1');

/**
 * Returns the reason why the name and value cannot be sent unchanged as a header (RFC 9110, section 5), or undefined if
 * they can.
 */
function findHeaderProblem(name: string, value: string): string | undefined {
  if (RESERVED_HEADERS.has(name.toLowerCase())) return 'a header of that name belongs to the connection';
  try {
    validateHeaderName(name);
  } catch {
    return 'its name is no name of a header';
  }
  // Rejects leading or trailing whitespace, because header parsers trim it and the endpoint would receive a different
  // value.
  if (/^[ \t]|[ \t]$/.test(value)) return 'its value begins or ends with a space or a tab';
  try {
    validateHeaderValue(name, encodeHeaderValue(value));
  } catch {
    return 'its value has a control character';
  }
  return undefined;
}
