/**
 * Builds a dead letter from the original's data, attributes and ordering key, plus the reason. The ordering key is
 * kept because it may name the message's stream.
 *
 * If there is no room, attributes are dropped in this order: consumer and source, the error text, the toolkit's other
 * attributes, the reason. The original is never shortened.
 */
import { ATTRIBUTE, omitAttributes } from '../core/attributes.ts';
import { codeOf, shortTextOf } from '../core/errors.ts';
import { type Attributes, byteLength, LIMITS } from '../core/message.ts';
import { type Annotated, annotate, outgoing } from '../publish/annotate.ts';
import { withoutReservedAttributes, withoutRetryChain } from '../publish/identity.ts';
import { schemaAttributes } from '../publish/schema.ts';
import { truncateText } from './truncate-text.ts';

export type DeadLetterParts = Readonly<{
  topic: string;
  data: Uint8Array;
  /** The received attributes. Those that Pub/Sub would reject are dropped. */
  attributes: Attributes;
  orderingKey?: string;
  error: unknown;
  /** The consumer that dead-letters the message, and the subscription that delivered it. */
  from?: Readonly<{ consumer: string; source?: string | undefined }>;
  /** Attributes that describe the original, most important first. The original's own values take precedence. */
  origin?: Attributes;
  maxBytes?: number;
}>;

export function composeDeadLetter(parts: DeadLetterParts): Annotated {
  const { topic, error, from, origin = {}, maxBytes = LIMITS.messageBytes } = parts;
  // A retried dead letter that fails again gets a new reason.
  // A replay must not reuse the names of finished retry tasks.
  const originalAttributes = omitAttributes(withoutReservedAttributes(withoutRetryChain(parts).attributes), [
    ...CONSUMER_ATTRIBUTES,
    ...REASON_ATTRIBUTES,
  ]);
  const { consumer, source } = from ?? {};
  const message = outgoing(topic, parts, originalAttributes);
  const missingOriginAttributes = Object.entries(origin).filter(
    ([name]) => !Object.hasOwn(originalAttributes, name),
  );
  // Most important first.
  const toolkitAttributes = [
    { [ATTRIBUTE.deadLetterReason]: truncateValue(codeOf(error)) },
    ...missingOriginAttributes.map(([name, value]) => ({ [name]: value })),
    schemaAttributes(parts.attributes),
    { [ATTRIBUTE.deadLetterError]: shortTextOf(error, LIMITS.attributeValueBytes) },
    source === undefined ? {} : { [ATTRIBUTE.deadLetterSource]: truncateValue(source) },
    consumer === undefined ? {} : { [ATTRIBUTE.deadLetterConsumer]: truncateValue(consumer) },
  ];
  return annotate(message, toolkitAttributes, maxBytes);
}

const CONSUMER_ATTRIBUTES = [ATTRIBUTE.deadLetterConsumer, ATTRIBUTE.deadLetterSource] as const;
const REASON_ATTRIBUTES = [ATTRIBUTE.deadLetterReason, ATTRIBUTE.deadLetterError] as const;
const truncateValue = (text: string): string => truncateText(text, LIMITS.attributeValueBytes);

/** Keeps only the attributes that Pub/Sub would accept in a publish. */
export function attributesWithinLimits(attributes: Attributes): Attributes {
  return Object.fromEntries(
    Object.entries({ ...withoutReservedAttributes(attributes), ...schemaAttributes(attributes) })
      .filter(
        ([key, value]) =>
          byteLength(key) <= LIMITS.attributeKeyBytes && byteLength(value) <= LIMITS.attributeValueBytes,
      )
      .slice(0, LIMITS.attributes),
  );
}
