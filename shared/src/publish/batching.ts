/**
 * Collects messages into Publish requests and settles each publish separately.
 * - Each ordering key has at most one request in flight. If its outcome is unknown, the messages that were already
 *   waiting are rejected too. Later publishes with that key are accepted, and are sent after the failed request ends.
 * - If Pub/Sub rejects a request for its content, the messages are resent one at a time, so only the invalid one
 *   fails.
 * - Every publish settles within `timeoutMs`. A message that has timed out is not sent afterward.
 */
import type { Cancel, Clock } from '../core/clock.ts';
import { TransientError } from '../core/errors.ts';
import { messageBytes, type OutgoingMessage } from '../core/message.ts';
import { earlierPublishFailedError, type PendingPublish, type Send, sendAll } from './send-all.ts';

export type BatchingOptions = Readonly<{
  clock: Clock;
  timeoutMs: number;
  /** How long the first message of a request waits for others. */
  delayMs: number;
  maxMessages: number;
  maxBytes: number;
}>;

export type Batching = Readonly<{
  publish(message: OutgoingMessage): Promise<string>;
  /** Resolves when all publishes so far have settled. */
  idle(): Promise<void>;
}>;

type PublishQueue = {
  waiting: PendingPublish[];
  bytes: number;
  cancel: Cancel | undefined;
  isSending: boolean;
  /** True if a message of the request in flight has timed out, and the messages waiting after it have been rejected. */
  isAnswered: boolean;
};

export function batching(send: Send, options: BatchingOptions): Batching {
  const { clock, timeoutMs, delayMs, maxMessages, maxBytes } = options;
  const queuesByKey = new Map<string, PublishQueue>();
  const pendingPublishes = new Set<Promise<unknown>>();

  const createEntry = (
    message: OutgoingMessage,
    onTimeout: (entry: PendingPublish) => void,
  ): { entry: PendingPublish; answer: Promise<string> } => {
    const { promise, resolve, reject } = Promise.withResolvers<string>();
    let isSettled = false;
    const settleEntry = (settle: () => void): void => {
      isSettled = true;
      cancelTimer();
      settle();
    };
    const cancelTimer = clock.after(timeoutMs, () => {
      settleEntry(() => reject(publishTimeoutError(timeoutMs)));
      onTimeout(entry);
    });
    const entry: PendingPublish = {
      message,
      bytes: messageBytes(message),
      isAnswered: () => isSettled,
      resolve: (id) => settleEntry(() => resolve(id)),
      reject: (error) => settleEntry(() => reject(error)),
    };
    return { entry, answer: promise };
  };

  const isFull = (queue: PublishQueue): boolean =>
    queue.waiting.length >= maxMessages || queue.bytes >= maxBytes;

  /** Takes as many messages as fit in one request. A single message may exceed the limit. */
  const takeBatch = (queue: PublishQueue): PendingPublish[] => {
    const batchEntries: PendingPublish[] = [];
    let bytes = 0;
    for (const entry of queue.waiting) {
      if (batchEntries.length === maxMessages || (batchEntries.length > 0 && bytes + entry.bytes > maxBytes))
        break;
      bytes += entry.bytes;
      batchEntries.push(entry);
    }
    queue.waiting = queue.waiting.slice(batchEntries.length);
    queue.bytes -= bytes;
    return batchEntries.filter((entry) => !entry.isAnswered());
  };

  const drainQueue = async (name: string, queue: PublishQueue): Promise<void> => {
    queue.isSending = true;
    while (queue.waiting.length > 0) {
      queue.isAnswered = false;
      await sendAll(send, takeBatch(queue), (failure) => {
        if (!queue.isAnswered) rejectFrom(queue, 0, failure);
      });
    }
    queuesByKey.delete(name);
  };

  const rejectFrom = (queue: PublishQueue, index: number, failure: unknown): void => {
    for (const entry of queue.waiting.splice(index)) {
      queue.bytes -= entry.bytes;
      entry.reject(earlierPublishFailedError(failure));
    }
  };

  /** Rejects the messages after one that timed out, whether it was in flight or waiting. */
  const afterTimeout = (queue: PublishQueue, entry: PendingPublish): void => {
    if (!queue.isSending) return;
    const index = queue.waiting.indexOf(entry);
    queue.isAnswered ||= index < 0;
    rejectFrom(queue, index + 1, publishTimeoutError(timeoutMs));
  };

  const flushQueue = (name: string, queue: PublishQueue): void => {
    queue.cancel?.();
    queue.cancel = undefined;
    if (queue.waiting[0]?.message.orderingKey !== undefined) {
      void drainQueue(name, queue);
    } else {
      queuesByKey.delete(name);
      while (queue.waiting.length > 0) void sendAll(send, takeBatch(queue), () => {});
    }
  };

  return {
    publish(message) {
      const { topic, orderingKey } = message;
      const name = JSON.stringify(orderingKey === undefined ? [topic] : [topic, orderingKey]);
      const queue = queuesByKey.get(name) ?? emptyQueue();
      queuesByKey.set(name, queue);
      const { entry, answer } = createEntry(message, (timedOutEntry) => afterTimeout(queue, timedOutEntry));
      const trackedPublish = answer.catch(() => {}).finally(() => pendingPublishes.delete(trackedPublish));
      pendingPublishes.add(trackedPublish);
      queue.waiting.push(entry);
      queue.bytes += entry.bytes;
      if (queue.isSending) return answer;
      if (isFull(queue)) flushQueue(name, queue);
      else queue.cancel ??= clock.after(delayMs, () => flushQueue(name, queue));
      return answer;
    },
    async idle() {
      while (pendingPublishes.size > 0) await Promise.all(pendingPublishes);
    },
  };
}

const emptyQueue = (): PublishQueue => ({
  waiting: [],
  bytes: 0,
  cancel: undefined,
  isSending: false,
  isAnswered: false,
});

export const publishTimeoutError = (timeoutMs: number): TransientError =>
  new TransientError('PUBLISH_TIMEOUT', `The publish was not confirmed within ${timeoutMs} ms.`);
