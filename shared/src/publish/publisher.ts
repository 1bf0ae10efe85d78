/**
 * The publishing port.
 */
import type { OutgoingMessage } from '../core/message.ts';

/** Publishes messages: `pubsubPublisher` in production, `memoryPublisher` in tests. */
export type Publisher = Readonly<{
  /**
   * Resolves with the message ID once the service has confirmed the message, never before.
   * Messages of one ordering key, published one after the other, keep that order.
   * Rejects with PermanentError when the service can never take it (unknown topic, a limit), with TransientError
   * otherwise; a transient rejection does not say that the message was not published.
   */
  publish(message: OutgoingMessage): Promise<string>;
  /**
   * Optional. Publishes messages with one topic and one ordering key in a single request, and resolves with one ID for
   * each. Rejects with PermanentError only if none of them was stored. After any other rejection, a prefix of them may
   * have been stored. The `fifo` function calls it with at most 50 messages and 1 MB.
   */
  publishBatch?: ((messages: readonly OutgoingMessage[]) => Promise<readonly string[]>) | undefined;
}>;

/** The size limit of a request with several messages. A larger message gets its own request. */
export const MAX_REQUEST_BYTES = 1_000_000;
