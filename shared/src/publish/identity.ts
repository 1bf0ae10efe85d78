/**
 * Gives a message an identity that survives forwarding. A forwarded message gets a new ID, so a message without a
 * `dedupId` gets one that consists of its source subscription and its original ID.
 */
import { ATTRIBUTE, omitAttributes } from '../core/attributes.ts';
import type { Context } from '../core/handler.ts';
import { type Attributes, isReserved, type Message } from '../core/message.ts';
import { annotate, outgoing } from './annotate.ts';
import { withoutOlderSchema } from './schema.ts';

export const dedupIdOf = (
  message: Pick<Message, 'id' | 'attributes'>,
  context: Pick<Context, 'source'>,
): string => message.attributes[ATTRIBUTE.dedupId] ?? `${context.source}/${message.id}`;

/** The `dedupId` attribute to add to an outgoing message, or nothing if the publisher set one. */
export const dedupIdAttributeOf = (
  message: Pick<Message, 'id' | 'attributes'>,
  context: Pick<Context, 'source'>,
): Attributes =>
  message.attributes[ATTRIBUTE.dedupId] === undefined
    ? { [ATTRIBUTE.dedupId]: dedupIdOf(message, context) }
    : {};

/**
 * Adds `dedupId` to a received message that has none. If it does not fit, the message is unchanged, because a later
 * publish would treat it as the publisher's attribute and could not drop it.
 */
export function withDedupId(message: Message, dedupId: string): Message {
  const { attributes } = message;
  if (attributes[ATTRIBUTE.dedupId] !== undefined) return message;
  const dedupIdAttribute = { [ATTRIBUTE.dedupId]: dedupId };
  const { dropped } = annotate(outgoing('-', message, withoutReservedAttributes(attributes)), [
    dedupIdAttribute,
  ]);
  return dropped.length > 0 ? message : { ...message, attributes: { ...attributes, ...dedupIdAttribute } };
}

/**
 * Removes the attributes that Pub/Sub would reject: empty and reserved names. `schemaAttributes` preserves the schema
 * under other names.
 */
export const withoutReservedAttributes = (attributes: Attributes): Attributes =>
  withoutOlderSchema(
    Object.fromEntries(Object.entries(attributes).filter(([key]) => key !== '' && !isReserved(key))),
    attributes,
  );

/** The form of `retryChain`, which delay/retry-chain.ts writes. */
export const CHAIN_PATTERN = /^([\w-]{43})\/(\d{1,9})\/(\d{1,9})\/([\w-]+)$/;

/** A value of any other form is the publisher's own, and stays. */
export const withoutRetryChain = <Subject extends Pick<Message, 'attributes'>>(message: Subject): Subject =>
  CHAIN_PATTERN.test(message.attributes[ATTRIBUTE.retryChain] ?? '')
    ? { ...message, attributes: omitAttributes(message.attributes, [ATTRIBUTE.retryChain]) }
    : message;
