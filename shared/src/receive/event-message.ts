/** Converts the CloudEvent that a functions runtime has already parsed to a Message. */
import { ConfigError } from '../core/errors.ts';
import type { Attributes, Message } from '../core/message.ts';
import { propertyOf } from '../core/format-value.ts';
import { PUBSUB_EVENT_TYPE } from './cloud-event.ts';
import { readEnvelope, readTime } from './envelope.ts';
import { invalidBodyError, isJsonObject, optionalText, typeName } from './fields.ts';
import { publishTimeOf } from './publish-time.ts';

/** The fields that the events of Firebase and of the functions framework share. */
export type CloudEvent = Readonly<{
  id: string;
  source: string;
  type: string;
  subject?: string | undefined;
  /** An RFC 3339 time. */
  time?: string | undefined;
  data?: unknown;
}>;

/** A symbol key survives the copies that stages make of a message, and is never stored. */
const CLOUD_EVENT_KEY = Symbol('CloudEvent');

/** Throws PermanentError `INVALID_BODY` for anything but a CloudEvent. */
export function messageFromEvent(event: CloudEvent, nowMs: number): Message {
  for (const name of ['id', 'source', 'type']) {
    if (optionalText(propertyOf(event, name), `event.${name}`) === undefined) {
      throw invalidBodyError(
        `event.${name}`,
        'is missing. Pass the CloudEvent of a second-generation function',
      );
    }
  }
  const message =
    event.type === PUBSUB_EVENT_TYPE ? fromPubsub(event, nowMs) : fromOtherService(event, nowMs);
  return Object.assign(message, { [CLOUD_EVENT_KEY]: event });
}

function fromPubsub({ data, time }: CloudEvent, nowMs: number): Message {
  if (!isJsonObject(data))
    throw invalidBodyError('event.data', `is ${typeName(data)}. Expected: an object with a message`);
  return readEnvelope(data, 'event.data.', { nowMs, eventMs: readTime(time ?? undefined, 'event.time') });
}

function fromOtherService(event: CloudEvent, nowMs: number): Message {
  return {
    id: event.id,
    data: encodeData(event.data),
    attributes: attributesOf(event),
    ...publishTimeOf([readTime(event.time ?? undefined, 'event.time')], nowMs),
  };
}

/** Uses the names of the CloudEvents binding for Pub/Sub, so that a dead letter identifies its event. */
function attributesOf(event: CloudEvent): Attributes {
  const names = ['id', 'source', 'type', 'subject', 'time'] as const;
  return Object.fromEntries(
    names.flatMap((name) => {
      const value = optionalText(event[name], `event.${name}`);
      return value === undefined ? [] : [[`ce-${name}`, value]];
    }),
  );
}

/**
 * Deduplication compares the data of two deliveries, so the encoding must be repeatable. Class instances, such as
 * Firebase's document snapshots, hold clients and read times, and are therefore left out.
 */
function encodeData(data: unknown): Buffer {
  if (data instanceof Uint8Array) return Buffer.from(data.buffer, data.byteOffset, data.byteLength);
  if (typeof data === 'string') return Buffer.from(data);
  const isClassInstance =
    isJsonObject(data) && (Object.getPrototypeOf(data)?.constructor?.name ?? 'Object') !== 'Object';
  return Buffer.from(isClassInstance || data === undefined ? '' : JSON.stringify(data));
}

/** Whether the message stands for an event of another service, and has no data that could tell two events apart. */
export const isEventWithoutData = ({ id, data, attributes }: Message): boolean =>
  data.length === 0 && attributes['ce-id'] === id;

/**
 * Returns the event that `cloudEventHandler` received, unchanged. The type argument is not checked. Throws ConfigError
 * `INVALID_OPTION` if the message has no event, such as a message that `inOrder` has stored and runs later.
 *
 * @example
 * const audit = cloudEventHandler(async (message) => {
 *   const { subject, time } = cloudEventOf(message);
 *   console.log(`${subject} changed at ${time}`);
 *   return ack();
 * }, { consumer: 'audit' });
 */
export function cloudEventOf<Event extends CloudEvent = CloudEvent>(message: Message): Event {
  const event: unknown = Reflect.get(Object(message), CLOUD_EVENT_KEY);
  if (event !== undefined) return event as Event;
  throw new ConfigError(
    'INVALID_OPTION',
    'The message has no CloudEvent. Pass a message that comes directly from cloudEventHandler.',
  );
}
