/**
 * Stores dead letters as they arrive, because Pub/Sub cannot be browsed without leasing messages. A delivery is
 * acknowledged after its record is written. A new dead letter costs one write and no read. Every message is stored,
 * whatever its content. The time-ordered indexes limit Firestore to about 500 new dead letters per second, and a larger
 * flood waits in the subscription.
 */
import { ATTRIBUTE, without } from '../../core/attributes.ts';
import { cutText } from '../../dead-letter/cut-text.ts';
import { WHOLE_MESSAGE } from '../../dead-letter/dead-lettering.ts';
import { storeUnavailable } from '../../core/errors.ts';
import type { Handler } from '../../core/handler.ts';
import { type Attributes, checkTypes, LIMITS, type Message } from '../../core/message.ts';
import * as is from '../../core/options.ts';
import { ack } from '../../core/outcome.ts';
import { decodeMessage } from '../../core/stored-message.ts';
import { parseTimestamp } from '../../core/timestamp.ts';
import type { Desk } from '../core/desk.ts';
import { keepReceipt, probeKeyOf } from './probe-message.ts';
import { selectedBy } from './policies.ts';
import { asRepeatable } from './resend.ts';
import { storeParts } from '../core/stored-messages.ts';
import {
  type DeadLetter,
  deadLetterId,
  deadLetterWrites,
  ENDED_KEPT_MS,
  findDeadLetter,
  groupOf,
  nameByContent,
} from './dead-letter.ts';

/** What a subscription's dead-letter policy adds: https://cloud.google.com/pubsub/docs/dead-letter-topics */
const OF_PUBSUB = 'CloudPubSubDeadLetterSource';
const OF_THE_TOOLKIT = [
  ATTRIBUTE.deadLetterReason,
  ATTRIBUTE.deadLetterError,
  ATTRIBUTE.deadLetterConsumer,
  ATTRIBUTE.deadLetterSource,
  // A retried message starts with a fresh attempt count.
  ATTRIBUTE.retryAttempt,
];
const COPIES = 10;

/**
 * Returns a handler that stores the messages of a dead-letter subscription. A dead letter that names no consumer is
 * assigned to the consumer of its source subscription, or else to the context's consumer. If the store fails, the
 * handler returns a retry with `STORE_UNAVAILABLE`.
 *
 * @example
 * const endpoint = httpEndpoint(keepDeadLetters(desk), { consumer: 'billing', handlerTimeout: '60s' });
 */
export function keepDeadLetters(desk: Desk): Handler {
  is.holding({ records: is.isObject })('desk', desk);
  const { records, clock } = desk;
  return async (delivered, context) => {
    const nowMs = clock.now();
    const copy = `${delivered.id}/${delivered.publishTime.getTime()}`;
    const message = asRepeatable(unwrap(delivered), `dead-letter/${copy}`);
    const cause = causeOf(desk, delivered.attributes, context.consumer);
    const probe = probeKeyOf(message);
    if (probe !== undefined) return keepReceipt(desk, probe, cause).then(() => ack());
    const receiver = desk.description.functions.find(({ consumer }) => consumer === cause.consumer);
    const latestKey = selectedBy(receiver, 'LATEST_KEY', message);
    const arrival = { ...cause, group: groupOf(cause), state: 'open', lastSeenMs: nowMs } as const;
    const isByPolicy = `${OF_PUBSUB}TopicPublishTime` in delivered.attributes;
    const isUnnamed = isByPolicy && message.attributes[ATTRIBUTE.dedupId] === `dead-letter/${copy}`;
    const named = isUnnamed ? nameByContent(cause.consumer, message) : message;
    let { id, known } = await createOrFind(records, named, arrival, copy, latestKey);
    // An identical message already has this ID. This may be a different message, so it keeps its own delivery's ID.
    if (isUnnamed && known?.value.copies.includes(copy) === false)
      ({ id, known } = await createOrFind(records, message, arrival, copy, latestKey));
    if (known !== undefined) {
      const { attempts, copies } = known.value;
      if (copies.includes(copy)) return ack('duplicate');
      // A stream counts an expired message as done. The dry run must know that, even if an earlier failure arrives late.
      const hasExpired = known.value.state === 'open' && known.value.reason === 'EXPIRED';
      const again = {
        ...known.value,
        ...(hasExpired ? { lastSeenMs: nowMs } : arrival),
        attempts: attempts + 1,
        copies: [...copies, copy].slice(-COPIES),
      };
      if (!(await records.commit(deadLetterWrites(again, known.version, nowMs))))
        throw storeUnavailable(`Another process changed dead letter ${id}.`);
    }
    const fields = { deadLetter: id, deadLetterConsumer: cause.consumer, deadLetterReason: cause.reason };
    context.log.info('Stored a dead letter.', { event: 'dead_letter_stored', ...fields });
    return ack();
  };
}

type Arrival = Pick<
  DeadLetter,
  'consumer' | 'source' | 'reason' | 'error' | 'hasReturned' | 'group' | 'state' | 'lastSeenMs'
>;

/** `known` is undefined if this call created the record. */
async function createOrFind(
  records: Desk['records'],
  message: Message,
  arrival: Arrival,
  copy: string,
  latestKey: string | undefined,
) {
  const { consumer, lastSeenMs: nowMs } = arrival;
  const id = deadLetterId(consumer, message);
  const owner = { collection: 'dead-letters', id, expiresAtMs: nowMs + ENDED_KEPT_MS } as const;
  const { bytes, parts } = await storeParts(records, owner, message);
  const content = { id, key: latestKey ?? keyOf(message), dataBytes: message.data.length, parts, edits: [] };
  const fresh: DeadLetter = { ...content, ...arrival, firstSeenMs: nowMs, attempts: 1, copies: [copy] };
  const [own, ...ofParts] = deadLetterWrites(fresh, 'absent', nowMs);
  if (await records.commit([{ ...own, bytes }, ...ofParts])) return { id, known: undefined };
  const known = await findDeadLetter(records, id);
  if (known === undefined) throw storeUnavailable(`Could not store dead letter ${id}.`);
  return { id, known };
}

/** Reconstructs the message that the consumer originally received, as far as possible. */
function unwrap(delivered: Message): Message {
  const message = decodeWhole(delivered) ?? delivered;
  const { attributes } = message;
  const added = Object.keys(attributes).filter((name) => name.startsWith(OF_PUBSUB));
  const publishedMs = parseTimestamp(attributes[`${OF_PUBSUB}TopicPublishTime`] ?? '');
  return {
    ...message,
    attributes: without(attributes, [...OF_THE_TOOLKIT, ...added]),
    ...(publishedMs !== undefined && { publishTime: new Date(publishedMs) }),
  };
}

function decodeWhole({ attributes, data }: Message): Message | undefined {
  if (attributes[ATTRIBUTE.deadLetterEncoding] !== WHOLE_MESSAGE) return undefined;
  try {
    const message = decodeMessage(data);
    checkTypes({ ...message, topic: '-' });
    is.anyText('orderingKey', message.orderingKey ?? '');
    is.number('publishTime', message.publishTime.getTime());
    return message;
  } catch {
    // Any publisher can set the attribute. Such a message is kept as it came.
    return undefined;
  }
}

function causeOf({ description }: Desk, attributes: Attributes, standard: string) {
  const subscription = attributes[`${OF_PUBSUB}Subscription`];
  const named = description.functions.find(({ source }) => source.endsWith(`/${subscription}`));
  const claimed = attributes[ATTRIBUTE.deadLetterConsumer] || (named?.consumer ?? standard);
  const functionOf = (name: string) => description.functions.find((one) => one.consumer === name);
  const [own, other] = [functionOf(standard), functionOf(claimed)];
  // Pub/Sub forwards a publisher's attributes. A forged attribute must not direct a retry to another topic's consumer.
  const consumer = own && other && own.deadLetterTopic !== other.deadLetterTopic ? standard : claimed;
  const described = functionOf(consumer);
  const [reason, error] =
    subscription === undefined
      ? ['UNKNOWN', '']
      : ['MAX_DELIVERY_ATTEMPTS', 'the subscription gave the message up; the log of its function says why'];
  return {
    consumer: cut(consumer),
    source: cut(attributes[ATTRIBUTE.deadLetterSource] ?? described?.source ?? subscription ?? ''),
    reason: cut(attributes[ATTRIBUTE.deadLetterReason] ?? reason),
    error: cut(attributes[ATTRIBUTE.deadLetterError] ?? error),
    ...(subscription !== undefined &&
      described && { hasReturned: !described.source.endsWith(`/${subscription}`) }),
  };
}

function keyOf({ attributes }: Message): string | undefined {
  const key =
    attributes[ATTRIBUTE.sequenceKey] ?? attributes[ATTRIBUTE.scheduleKey] ?? attributes[ATTRIBUTE.dedupId];
  return key && cut(key);
}

const cut = (text: string): string => cutText(text, LIMITS.attributeValueBytes);
