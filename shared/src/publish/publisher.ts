/** The interface through which the library publishes messages. */
import type { OutgoingMessage } from '../core/message.ts';

/** Publishes messages: `pubsubPublisher` in production, `memoryPublisher` in tests. */
export type Publisher = Readonly<{
  /**
   * Resolves with the message ID after Pub/Sub has confirmed the message. Messages with the same ordering key keep
   * the order of the calls.
   *
   * Rejects with PermanentError if the message is invalid or too large, and otherwise with TransientError. After a
   * TransientError, the message may still have been published.
   */
  publish(message: OutgoingMessage): Promise<string>;
  /**
   * Optional. Publishes messages with one topic and one ordering key in a single request, and resolves with one ID for
   * each. Rejects with PermanentError only if none of them was stored. After any other rejection, a prefix of them may
   * have been stored. `fifo` and `pipeline` call it with at most 50 messages and about 1 MB.
   */
  publishBatch?: ((messages: readonly OutgoingMessage[]) => Promise<readonly string[]>) | undefined;
}>;

/** The size limit of a request with several messages. A larger message gets its own request. */
export const MAX_REQUEST_BYTES = 1_000_000;
