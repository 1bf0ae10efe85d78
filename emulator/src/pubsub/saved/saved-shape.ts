/**
 * The fields and types of a saved Pub/Sub state. saved.ts describes their meaning, and saved-parse.ts checks the rules
 * that involve several fields.
 */
import { POLICY_SCHEMA } from '../../iam/saved-policy.ts';
import { pubsubType } from '../../edge/protos.ts';
import {
  bytes,
  duration,
  list,
  longList,
  oneOf,
  optional,
  type Reader,
  record,
  invalidValueError,
  fieldReadersOf,
  strings,
  text,
  time,
  integerBetween,
} from '../../json/saved-json.ts';
import type { Subscription, Topic } from '../wire.ts';

const readMessageId: Reader<string> = (value, location) => {
  if (typeof value === 'string' && /^[1-9]\d{0,18}$/.test(value)) return value;
  throw invalidValueError(location, value, 'a string of 1 to 19 digits');
};
const readMessageIds = longList(readMessageId);
const readStringMap = optional(strings, {});
const readCount = optional(integerBetween(0, Number.MAX_SAFE_INTEGER), 0);

const topicReader = () =>
  record({
    ...fieldReadersOf<Topic>(pubsubType('Topic')),
    name: text,
    retained: readMessageIds,
    iamPolicy: POLICY_SCHEMA,
  });

const readSavedSchema = record({
  name: text,
  iamPolicy: POLICY_SCHEMA,
  revisions: list(
    record({
      revisionId: text,
      type: oneOf('AVRO', 'PROTOCOL_BUFFER'),
      definition: text,
      revisionCreateTime: time,
    }),
  ),
});

const subscriptionReader = () =>
  record({
    ...fieldReadersOf<Subscription>(pubsubType('Subscription')),
    name: text,
    topic: text,
    unacknowledged: longList(
      record({ messageId: readMessageId, failures: readCount, countedFailures: readCount }),
      'messageId',
    ),
    acknowledged: readMessageIds,
    idle: optional(duration, null),
    iamPolicy: POLICY_SCHEMA,
  });

const readSavedSnapshot = record({
  name: text,
  topic: text,
  labels: readStringMap,
  expireTime: time,
  messages: readMessageIds,
  iamPolicy: POLICY_SCHEMA,
});

const readSavedMessage = record({
  messageId: readMessageId,
  publishTime: time,
  data: optional(bytes, Buffer.alloc(0)),
  attributes: readStringMap,
  orderingKey: optional(text, ''),
});

/** This is a function so that the protobuf descriptors are only read when needed. */
export const stateReader = () =>
  record({
    topics: optional(list(topicReader()), []),
    subscriptions: optional(list(subscriptionReader()), []),
    schemas: optional(list(readSavedSchema), []),
    snapshots: optional(list(readSavedSnapshot), []),
    messages: longList(readSavedMessage, 'messageId'),
    nextMessageId: optional(readMessageId, '1'),
  });
