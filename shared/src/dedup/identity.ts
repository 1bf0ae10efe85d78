/**
 * Identifies a message by its `dedupId`, or else by its message ID. The key includes the consumer and the source,
 * because a message ID is unique only within its topic.
 */
import { parseDeliveryOptions } from '../core/attributes.ts';
import type { Context } from '../core/handler.ts';
import { hashOf, identifierHash } from '../core/hash.ts';
import type { Message } from '../core/message.ts';

export type Identity = Readonly<{
  /** A hash over (consumer, source, kind, value). */
  key: string;
  /** A hash of only the data, because attributes may differ between two publishes of one message. */
  fingerprint: string;
  /** The name to use in errors and logs: `dedupId #HASH` or `message ID …`. */
  name: string;
}>;

/** Throws PermanentError `INVALID_ATTRIBUTE` for attributes that break the wire contract. */
export function identify(message: Message, context: Pick<Context, 'consumer' | 'source'>): Identity {
  const { dedupId } = parseDeliveryOptions(message);
  return {
    key: claimKey(context, dedupId === undefined ? 'messageId' : 'dedupId', dedupId ?? message.id),
    fingerprint: hashOf(message.data),
    name: dedupId === undefined ? `message ID ${message.id}` : `dedupId ${identifierHash(dedupId)}`,
  };
}

export const claimKey = (
  { consumer, source }: Pick<Context, 'consumer' | 'source'>,
  kind: 'messageId' | 'dedupId',
  value: string,
): string => hashOf(consumer, source, kind, value);
