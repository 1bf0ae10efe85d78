/** Messages as they are stored by a topic, a subscription or a snapshot. */
import { messageBytes } from './publish-limits.ts';
import { timestamp, type PubsubMessage } from './wire.ts';

export type Stored = Readonly<{ message: PubsubMessage; publishTimeMs: number; bytes: number }>;

/** Assigns IDs and the publish time to published messages. */
export function store(
  messages: readonly PubsubMessage[],
  publishTimeMs: number,
  nextMessageId: () => string,
): readonly Stored[] {
  const publishTime = timestamp(publishTimeMs);
  return messages.map(({ data, attributes, orderingKey }) => {
    // Copy the data, because it is a view into the request's buffer and would keep the whole request in memory.
    const copy = Buffer.from(data);
    const message = { data: copy, attributes, messageId: nextMessageId(), publishTime, orderingKey };
    return { message, publishTimeMs, bytes: messageBytes(message) };
  });
}

/** Merges the lists in publish order, which is ID order, and removes duplicates. */
export function inOrder(...lists: readonly Iterable<Stored>[]): readonly Stored[] {
  const all = new Map<string, Stored>();
  for (const list of lists) {
    for (const stored of list) {
      if (!all.has(stored.message.messageId)) all.set(stored.message.messageId, stored);
    }
  }
  return [...all.values()].toSorted((a, b) => compareIds(a.message.messageId, b.message.messageId));
}

const compareIds = (a: string, b: string): number => a.length - b.length || (a < b ? -1 : 1);

export type Retained = Readonly<{
  add(stored: Stored): void;
  /** Returns the messages that are still within the retention period. */
  all(): readonly Stored[];
  /** Replaces the messages. Takes ownership of the set and mutates it. */
  replace(stored: Set<Stored>): void;
}>;

/** Creates a store that keeps messages for `retentionMs()` after their publish time. A retention of 0 keeps nothing. */
export function retained(now: () => number, retentionMs: () => number): Retained {
  let kept = new Set<Stored>();
  const isOver = ({ publishTimeMs }: Stored): boolean => now() - publishTimeMs > retentionMs();
  return {
    add(stored) {
      if (retentionMs() === 0) return kept.clear();
      kept.add(stored);
      // The set is roughly in publish order. A message that is out of order is dropped slightly later.
      for (const first of kept) {
        if (!isOver(first)) break;
        kept.delete(first);
      }
    },
    all() {
      if (retentionMs() === 0) kept.clear();
      for (const stored of kept) if (isOver(stored)) kept.delete(stored);
      return [...kept];
    },
    replace(stored) {
      kept = retentionMs() === 0 ? new Set() : stored;
    },
  };
}
