/** Recognizes the messages of a consumer that reads a dead-letter topic, such as a recovery service. */
import { ATTRIBUTE } from './attributes.ts';
import type { Context } from './handler.ts';
import { arrivesThrough, type Message } from './message.ts';

/** A subscription's dead-letter policy adds this attribute. */
const PUBSUB_SOURCE_ATTRIBUTE = 'CloudPubSubDeadLetterSourceSubscription';

/**
 * Whether the message is a dead letter of another subscription. Its attributes were requests to that subscription, so they
 * ask this consumer for nothing. A consumer's own dead letter that is republished unchanged is a request again.
 */
export function isForeignDeadLetter({ attributes }: Message, { source }: Context): boolean {
  const subscription = attributes[ATTRIBUTE.deadLetterSource] ?? attributes[PUBSUB_SOURCE_ATTRIBUTE];
  return subscription !== undefined && !arrivesThrough(source, { subscription });
}
