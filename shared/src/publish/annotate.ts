/** Adds as many of the toolkit's attributes as fit on a message. The publisher's own attributes are never dropped. */
import { type Attributes, fitsLimits, LIMITS, type OutgoingMessage } from '../core/message.ts';

export type Annotated = Readonly<{
  message: OutgoingMessage;
  /** The names of the attributes that did not fit. */
  dropped: readonly string[];
}>;

/**
 * Adds `annotations`, most important first, and stops at the first one that does not fit. Each annotation is a group
 * of attributes that is added as a whole and replaces existing values. The caller must still check the result against
 * Pub/Sub's limits.
 */
export function annotate(
  message: OutgoingMessage,
  annotations: readonly Attributes[],
  maxBytes: number = LIMITS.messageBytes,
): Annotated {
  const attributeGroups = annotations.filter((attributeGroup) => Object.keys(attributeGroup).length > 0);
  for (let groupCount = attributeGroups.length; ; groupCount -= 1) {
    const attributes = Object.assign(
      { ...message.attributes },
      ...attributeGroups.slice(0, groupCount),
    ) as Attributes;
    const annotatedMessage = { ...message, attributes };
    if (groupCount === 0 || fitsLimits(annotatedMessage, maxBytes)) {
      return {
        message: annotatedMessage,
        dropped: attributeGroups.slice(groupCount).flatMap((attributeGroup) => Object.keys(attributeGroup)),
      };
    }
  }
}

/** `annotate` for attributes whose absence deserves no warning. */
export const annotateIfRoom = (...args: Parameters<typeof annotate>): OutgoingMessage =>
  annotate(...args).message;

/** Addresses a received message to `topic`, with new attributes. */
export const outgoing = (
  topic: string,
  { data, orderingKey }: Pick<OutgoingMessage, 'data' | 'orderingKey'>,
  attributes: Attributes,
): OutgoingMessage => ({ topic, data, attributes, ...(orderingKey !== undefined && { orderingKey }) });
