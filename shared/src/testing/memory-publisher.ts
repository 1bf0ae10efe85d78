/** An in-memory publisher for tests. It can fail a call before or after it accepts the message. */
import { TransientError } from '../core/errors.ts';
import { checkOutgoing, type OutgoingMessage } from '../core/message.ts';
import { snapshotOf } from '../core/snapshot.ts';
import type { Publisher } from '../publish/publisher.ts';

/** A publisher that records its messages and can fail chosen calls. */
export type MemoryPublisher = Publisher &
  Readonly<{
    published: readonly OutgoingMessage[];
    /** Fails the given call, counting from 1. With `'reply lost'`, the message is still recorded. */
    failOn(call: number, failureKind: 'refused' | 'reply lost'): void;
  }>;

/**
 * Creates a publisher that records messages in memory. It rejects messages that Pub/Sub would reject.
 *
 * @example
 * const publisher = memoryPublisher();
 * publisher.failOn(1, 'reply lost');
 */
export function memoryPublisher(): MemoryPublisher {
  const publishedMessages: OutgoingMessage[] = [];
  const faultsByCall = new Map<number, 'refused' | 'reply lost'>();
  let callCount = 0;
  return {
    published: publishedMessages,
    failOn: (call, failureKind) => void faultsByCall.set(call, failureKind),
    async publish(message) {
      callCount += 1;
      checkOutgoing(message);
      const failure = faultsByCall.get(callCount);
      if (failure !== 'refused') publishedMessages.push(snapshotOf(message));
      if (failure !== undefined)
        throw new TransientError('PUBLISH_FAILED', `publish ${callCount}: ${failure}`);
      return String(publishedMessages.length);
    },
  };
}
