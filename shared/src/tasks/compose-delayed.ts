/**
 * Builds a task's content from a received message. Apart from the trace context, it is the same for every redelivery.
 */
import { asksForDelay, ATTRIBUTE, omitAttributes } from '../core/attributes.ts';
import type { Context } from '../core/handler.ts';
import { hashOf } from '../core/hash.ts';
import type { Message } from '../core/message.ts';
import { annotate, annotateIfRoom, type Annotated, outgoing } from '../publish/annotate.ts';
import { withDedupId, withoutReservedAttributes } from '../publish/identity.ts';
import { dueMsOf, firstPublishMsOf, originOf } from '../publish/origin.ts';
import { debounceTimeAttribute, firstIdAttribute } from '../publish/position.ts';
import { parseTimestamp } from '../core/timestamp.ts';
import { schemaAttributes } from '../publish/schema.ts';
import { withTraceContext } from '../telemetry/trace-context.ts';
import type { Delayed } from './task-body.ts';

/** These attributes are removed once they are applied. */
const DELAY_ATTRIBUTES = [ATTRIBUTE.delay, ATTRIBUTE.deliverAt];

/**
 * Replaces `delay` or `deliverAt` by `deliveredAfter`, so that later stages still count from the due time. A due time
 * before the first publish delayed nothing, so only the consumer's own expiry counts from it.
 */
export function withDelayApplied(message: Message, { hasExpiry }: Pick<Context, 'hasExpiry'>): Message {
  if (DELAY_ATTRIBUTES.every((name) => message.attributes[name] === undefined)) return message;
  const attributes = omitAttributes(message.attributes, DELAY_ATTRIBUTES);
  const dueMs = dueMsOf(message);
  if (dueMs === undefined || (!hasExpiry && dueMs <= firstPublishMsOf(message)))
    return { ...message, attributes };
  const dueTimeAttribute = { [ATTRIBUTE.deliveredAfter]: new Date(dueMs).toISOString() };
  return {
    ...message,
    attributes: annotateIfRoom(outgoing('-', message, attributes), [dueTimeAttribute]).attributes,
  };
}

/**
 * Prepares a message that is already due. It removes the delay and adds `dedupId`, so that a redelivery through a task
 * has the same identity and age. `dropped` lists `dedupId` if it did not fit.
 */
export function composeDue(
  message: Message,
  dedupId: string,
  context: Pick<Context, 'hasExpiry'>,
): Readonly<{ message: Message; dropped: readonly string[] }> {
  const dueMessage = withDedupId(withDelayApplied(message, context), dedupId);
  const droppedAttributes = dueMessage.attributes[ATTRIBUTE.dedupId] === undefined ? [ATTRIBUTE.dedupId] : [];
  return { message: dueMessage, dropped: droppedAttributes };
}

export type DelayedParts = Readonly<{
  key: string;
  topic: string;
  dueTimeMs: number;
  dedupId: string;
  entry?: Delayed['entry'];
  /** For a debounced message, the time from which it counts. */
  debounceMs?: number;
}>;

/**
 * Returns the first attempt, scheduled for the due time. `plain` is the message without trace context. `dropped` lists
 * the toolkit's attributes that did not fit.
 */
export function composeDelayed(
  message: Message,
  { key, topic, dueTimeMs, dedupId, entry, debounceMs }: DelayedParts,
): Readonly<{ delayed: Delayed; plain: Message; dropped: readonly string[] }> {
  // A schedule without a delay was due at its first publish, even if it has been forwarded or retried since.
  const isDelayed = asksForDelay(message.attributes) || ATTRIBUTE.deliverAt in message.attributes;
  const ageStartMs = isDelayed ? dueTimeMs : (dueMsOf(message) ?? firstPublishMsOf(message));
  const { message: annotatedMessage, dropped } = addToolkitAttributes(
    message,
    dedupId,
    Math.min(ageStartMs, dueTimeMs),
  );
  const { attributes } = annotateIfRoom(annotatedMessage, [
    debounceMs === undefined ? {} : debounceTimeAttribute(debounceMs),
    firstIdAttribute(message, dedupId),
  ]);
  const untracedMessage = { ...message, attributes };
  // The next hop reads its trace context from these attributes.
  const tracedMessage = {
    ...untracedMessage,
    attributes: withTraceContext({ ...untracedMessage, topic }, message.attributes).attributes,
  };
  const firstAttemptFields = { attempt: 0, hop: 0, scheduleTimeMs: dueTimeMs };
  const delayed = {
    key,
    topic,
    dueTimeMs,
    ...firstAttemptFields,
    ...(entry !== undefined && { entry }),
    message: tracedMessage,
  };
  return { delayed, plain: untracedMessage, dropped };
}

/**
 * Adds the toolkit's attributes while they fit. `dedupId` has priority, because repeats cannot be recognized without
 * it.
 */
function addToolkitAttributes(message: Message, dedupId: string, dueTimeMs: number): Annotated {
  const { attributes } = message;
  const hasDedupId = attributes[ATTRIBUTE.dedupId] !== undefined;
  // An overdue message keeps the fresh age that Desk gave it. A later due time also moves it for debounce.
  const appliedMs = parseTimestamp(attributes[ATTRIBUTE.deliveredAfter] ?? '') ?? 0;
  const hasFreshAge = ATTRIBUTE.debounceTime in attributes && appliedMs > dueTimeMs;
  const publisherAttributes = omitAttributes(withoutReservedAttributes(attributes), [
    ...(hasFreshAge ? [] : [ATTRIBUTE.debounceTime]),
    ...DELAY_ATTRIBUTES,
    ATTRIBUTE.deliveredAfter,
    ATTRIBUTE.originPublishTime,
  ]);
  return annotate(outgoing('-', message, publisherAttributes), [
    hasDedupId ? {} : { [ATTRIBUTE.dedupId]: dedupId },
    schemaAttributes(attributes),
    { [ATTRIBUTE.deliveredAfter]: new Date(hasFreshAge ? appliedMs : dueTimeMs).toISOString() },
    originOf(attributes, message),
  ]);
}

/**
 * Identifies the message by its ID, not its `dedupId`, so that deduplication sees both copies and can detect a
 * conflict. The publish time separates IDs that a restarted emulator reuses.
 */
export const messageKey = (message: Message, context: Pick<Context, 'consumer' | 'source'>): string =>
  hashOf(context.consumer, context.source, message.id, String(message.publishTime.getTime()));

export function warnOfDropped(
  message: Message,
  context: Pick<Context, 'log'>,
  { dropped }: Pick<Annotated, 'dropped'>,
): void {
  if (dropped.length === 0) return;
  context.log.warn("The message has no room for some of the toolkit's attributes.", {
    messageId: message.id,
    dropped: dropped.join(' '),
  });
}
