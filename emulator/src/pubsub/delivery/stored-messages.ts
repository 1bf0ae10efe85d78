/** Messages as they are stored by a topic, a subscription or a snapshot. */
import { messageBytes } from '../publish-limits.ts';
import { timestamp, type PubsubMessage } from '../wire.ts';

export type StoredMessage = Readonly<{ message: PubsubMessage; publishTimeMs: number; bytes: number }>;

/** Assigns IDs and the publish time to published messages. */
export function toStoredMessages(
  messages: readonly PubsubMessage[],
  publishTimeMs: number,
  nextMessageId: () => string,
): readonly StoredMessage[] {
  const publishTime = timestamp(publishTimeMs);
  return messages.map(({ data, attributes, orderingKey }) => {
    // Copy the data, because it is a view into the request's buffer and would keep the whole request in memory.
    const dataCopy = Buffer.from(data);
    const message = { data: dataCopy, attributes, messageId: nextMessageId(), publishTime, orderingKey };
    return { message, publishTimeMs, bytes: messageBytes(message) };
  });
}

/** Merges the lists in publish order, which is ID order, and removes duplicates. */
export function mergeInPublishOrder(...lists: readonly Iterable<StoredMessage>[]): readonly StoredMessage[] {
  const messagesById = new Map<string, StoredMessage>();
  for (const list of lists) {
    for (const storedMessage of list) {
      if (!messagesById.has(storedMessage.message.messageId))
        messagesById.set(storedMessage.message.messageId, storedMessage);
    }
  }
  return [...messagesById.values()].toSorted((a, b) => compareIds(a.message.messageId, b.message.messageId));
}

const compareIds = (a: string, b: string): number => a.length - b.length || (a < b ? -1 : 1);

export type RetainedMessages = Readonly<{
  add(stored: StoredMessage): void;
  /** Returns the messages that are still within the retention period. */
  all(): readonly StoredMessage[];
  /** Replaces the messages. Takes ownership of the set and mutates it. */
  replace(stored: Set<StoredMessage>): void;
}>;

/** Creates a store that keeps messages for `retentionMs()` after their publish time. A retention of 0 keeps nothing. */
export function createRetainedMessages(now: () => number, retentionMs: () => number): RetainedMessages {
  let retainedSet = new Set<StoredMessage>();
  const isExpired = ({ publishTimeMs }: StoredMessage): boolean => now() - publishTimeMs > retentionMs();
  return {
    add(stored) {
      if (retentionMs() === 0) return retainedSet.clear();
      retainedSet.add(stored);
      // The set is roughly in publish order. A message that is out of order is dropped slightly later.
      for (const oldestMessage of retainedSet) {
        if (!isExpired(oldestMessage)) break;
        retainedSet.delete(oldestMessage);
      }
    },
    all() {
      if (retentionMs() === 0) retainedSet.clear();
      for (const stored of retainedSet) if (isExpired(stored)) retainedSet.delete(stored);
      return [...retainedSet];
    },
    replace(stored) {
      retainedSet = retentionMs() === 0 ? new Set() : stored;
    },
  };
}
