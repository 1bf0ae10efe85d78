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
import { earlierPublishFailedError, type Entry, type Send, sendAll } from './send-all.ts';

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

type Lane = {
  waiting: Entry[];
  bytes: number;
  cancel: Cancel | undefined;
  isSending: boolean;
  /** True if a message of the request in flight has timed out, and the messages waiting after it have been rejected. */
  isAnswered: boolean;
};

export function batching(send: Send, options: BatchingOptions): Batching {
  const { clock, timeoutMs, delayMs, maxMessages, maxBytes } = options;
  const lanes = new Map<string, Lane>();
  const unsettled = new Set<Promise<unknown>>();

  const accept = (
    message: OutgoingMessage,
    onTimeout: (entry: Entry) => void,
  ): { entry: Entry; answer: Promise<string> } => {
    const { promise, resolve, reject } = Promise.withResolvers<string>();
    let isSettled = false;
    const answer = (settle: () => void): void => {
      isSettled = true;
      cancel();
      settle();
    };
    const cancel = clock.after(timeoutMs, () => {
      answer(() => reject(publishTimeoutError(timeoutMs)));
      onTimeout(entry);
    });
    const entry: Entry = {
      message,
      bytes: messageBytes(message),
      isAnswered: () => isSettled,
      resolve: (id) => answer(() => resolve(id)),
      reject: (error) => answer(() => reject(error)),
    };
    return { entry, answer: promise };
  };

  const isFull = (lane: Lane): boolean => lane.waiting.length >= maxMessages || lane.bytes >= maxBytes;

  /** Takes as many messages as fit in one request. A single message may exceed the limit. */
  const takeBatch = (lane: Lane): Entry[] => {
    const taken: Entry[] = [];
    let bytes = 0;
    for (const entry of lane.waiting) {
      if (taken.length === maxMessages || (taken.length > 0 && bytes + entry.bytes > maxBytes)) break;
      bytes += entry.bytes;
      taken.push(entry);
    }
    lane.waiting = lane.waiting.slice(taken.length);
    lane.bytes -= bytes;
    return taken.filter((entry) => !entry.isAnswered());
  };

  const drain = async (name: string, lane: Lane): Promise<void> => {
    lane.isSending = true;
    while (lane.waiting.length > 0) {
      lane.isAnswered = false;
      await sendAll(send, takeBatch(lane), (failure) => {
        if (!lane.isAnswered) rejectFrom(lane, 0, failure);
      });
    }
    lanes.delete(name);
  };

  const rejectFrom = (lane: Lane, index: number, failure: unknown): void => {
    for (const entry of lane.waiting.splice(index)) {
      lane.bytes -= entry.bytes;
      entry.reject(earlierPublishFailedError(failure));
    }
  };

  /** Rejects the messages after one that timed out, whether it was in flight or waiting. */
  const afterTimeout = (lane: Lane, entry: Entry): void => {
    if (!lane.isSending) return;
    const index = lane.waiting.indexOf(entry);
    lane.isAnswered ||= index < 0;
    rejectFrom(lane, index + 1, publishTimeoutError(timeoutMs));
  };

  const flush = (name: string, lane: Lane): void => {
    lane.cancel?.();
    lane.cancel = undefined;
    if (lane.waiting[0]?.message.orderingKey !== undefined) {
      void drain(name, lane);
    } else {
      lanes.delete(name);
      while (lane.waiting.length > 0) void sendAll(send, takeBatch(lane), () => {});
    }
  };

  return {
    publish(message) {
      const { topic, orderingKey } = message;
      const name = JSON.stringify(orderingKey === undefined ? [topic] : [topic, orderingKey]);
      const lane = lanes.get(name) ?? emptyLane();
      lanes.set(name, lane);
      const { entry, answer } = accept(message, (timedOutEntry) => afterTimeout(lane, timedOutEntry));
      const tracked = answer.catch(() => {}).finally(() => unsettled.delete(tracked));
      unsettled.add(tracked);
      lane.waiting.push(entry);
      lane.bytes += entry.bytes;
      if (lane.isSending) return answer;
      if (isFull(lane)) flush(name, lane);
      else lane.cancel ??= clock.after(delayMs, () => flush(name, lane));
      return answer;
    },
    async idle() {
      while (unsettled.size > 0) await Promise.all(unsettled);
    },
  };
}

const emptyLane = (): Lane => ({
  waiting: [],
  bytes: 0,
  cancel: undefined,
  isSending: false,
  isAnswered: false,
});

export const publishTimeoutError = (timeoutMs: number): TransientError =>
  new TransientError('PUBLISH_TIMEOUT', `The publish was not confirmed within ${timeoutMs} ms.`);
