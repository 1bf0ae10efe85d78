/**
 * The fields and types of a saved Pub/Sub state. saved.ts describes their meaning, and saved-parse.ts checks the rules
 * that involve several fields.
 */
import { POLICY } from '../iam/saved-policy.ts';
import { pubsubType } from '../edge/protos.ts';
import {
  bytes,
  duration,
  list,
  longList,
  oneOf,
  optional,
  type Read,
  record,
  refused,
  shapeOf,
  strings,
  text,
  time,
  whole,
} from '../saved-json.ts';
import type { Subscription, Topic } from './wire.ts';

const id: Read<string> = (value, place) => {
  if (typeof value === 'string' && /^[1-9]\d{0,18}$/.test(value)) return value;
  throw refused(place, value, 'a string of 1 to 19 digits');
};
const ids = longList(id);
const labels = optional(strings, {});
const count = optional(whole(0, Number.MAX_SAFE_INTEGER), 0);

const topic = () =>
  record({
    ...shapeOf<Topic>(pubsubType('Topic')),
    name: text,
    retained: ids,
    iamPolicy: POLICY,
  });

const SCHEMA = record({
  name: text,
  iamPolicy: POLICY,
  revisions: list(
    record({
      revisionId: text,
      type: oneOf('AVRO', 'PROTOCOL_BUFFER'),
      definition: text,
      revisionCreateTime: time,
    }),
  ),
});

const subscription = () =>
  record({
    ...shapeOf<Subscription>(pubsubType('Subscription')),
    name: text,
    topic: text,
    unacknowledged: longList(record({ messageId: id, failures: count, countedFailures: count }), 'messageId'),
    acknowledged: ids,
    idle: optional(duration, null),
    iamPolicy: POLICY,
  });

const SNAPSHOT = record({
  name: text,
  topic: text,
  labels,
  expireTime: time,
  messages: ids,
  iamPolicy: POLICY,
});

const MESSAGE = record({
  messageId: id,
  publishTime: time,
  data: optional(bytes, Buffer.alloc(0)),
  attributes: labels,
  orderingKey: optional(text, ''),
});

/** This is a function so that the protobuf descriptors are only read when needed. */
export const stateReader = () =>
  record({
    topics: optional(list(topic()), []),
    subscriptions: optional(list(subscription()), []),
    schemas: optional(list(SCHEMA), []),
    snapshots: optional(list(SNAPSHOT), []),
    messages: longList(MESSAGE, 'messageId'),
    nextMessageId: optional(id, '1'),
  });
