/**
 * The messages of one subscription that are waiting for delivery, with the rules for ordering keys:
 *
 * - The messages of one ordering key form a queue (`line`). It is delivered in batches, each to one consumer. The next
 *   batch starts when no message of the previous batch is outstanding.
 * - If a message is put back, all later outstanding messages of its batch are put back too, which restores the order.
 *   The caller must revoke their deliveries.
 * - A key's queue is not delivered while its first message is backing off.
 *
 * A message without an ordering key is queued individually. If it is put back, it goes to the end of the backlog.
 */
import { createAlarm, type Alarm, type Deadlines } from './deadlines.ts';
import { linkedQueue, type LinkedQueue } from './linked-queue.ts';
import type { StoredMessage } from './stored-messages.ts';
import type { PubsubMessage } from '../wire.ts';

/** The delivery state of one message in one subscription. */
export type Entry = {
  readonly message: PubsubMessage;
  readonly publishTimeMs: number;
  readonly bytes: number;
  /** The message's position in publish order. */
  readonly serial: number;
  readonly line: OrderingKeyQueue | undefined;
  /** The number of nacks and expired deadlines so far, used for the backoff. */
  failures: number;
  /** Like `failures`, but counted only while the subscription has a dead-letter policy. */
  countedFailures: number;
  /** Created on the first backoff, because most messages never need it. */
  backoff: Backoff | undefined;
  /** Marks an injected duplicate of a delivered message. A duplicate is never put back. */
  readonly isCopy?: true;
};

/** A saved unacknowledged message with its failure counts. */
export type UnackedMessage = Readonly<
  { stored: StoredMessage } & Pick<Entry, 'failures' | 'countedFailures'>
>;

/** The timer that ends a backoff, and the scheduler in which that timer is set. */
type Backoff = { readonly alarm: Alarm; setIn: Deadlines | undefined };

type OrderingKeyQueue = {
  readonly key: string;
  readonly waiting: LinkedQueue<Entry>;
  readonly outstanding: Set<Entry>;
  queued: boolean;
  readonly backoff: Backoff;
};

/** How much a consumer can accept right now. */
export type ConsumerCapacity = Readonly<{
  messages: number;
  bytes: number;
  /**
   * Whether the first message may exceed `bytes`. Otherwise an idle consumer could wait forever for a large message.
   */
  oversize: boolean;
  /** Take at most one message per ordering key at a time. */
  oneOfAKey: boolean;
  /**
   * The number of messages to deliver to this consumer before moving on to the next consumer. A batch of messages with
   * the same ordering key may exceed this limit.
   */
  turn: number;
}>;

/**
 * When a message may be redelivered: `at` is the time, and `among` is the scheduler on whose clock that time is
 * measured.
 */
export type RedeliveryTime = Readonly<{ at: number; among: Deadlines }>;

export type Backlog = Readonly<{
  add(storedMessage: StoredMessage): Entry;
  hasReady(): boolean;
  /** Takes as many messages as fit, in order. Messages for which `isStale` returns true are dropped. */
  take(capacity: ConsumerCapacity, isStale: (entry: Entry) => boolean): Entry[];
  /** Marks the message as finished, because it was acknowledged or sent to a dead-letter topic. */
  done(entry: Entry): void;
  /**
   * Returns the message to the backlog. It becomes deliverable at `redeliveryTime`, or immediately without it. Returns the later
   * messages of its ordering key that were put back with it.
   */
  putBack(entry: Entry, redeliveryTime?: RedeliveryTime): readonly Entry[];
  /** Counts all waiting messages, whether they are ready, blocked by their ordering key or backing off. */
  size(): number;
}>;

export function createBacklog(isOrdered: boolean): Backlog {
  const readyQueue = linkedQueue<Entry | OrderingKeyQueue>();
  const queuesByOrderingKey = new Map<string, OrderingKeyQueue>();
  let nextSerial = 0;
  let waitingCount = 0;

  const getOrCreateKeyQueue = (key: string): OrderingKeyQueue | undefined => {
    if (!isOrdered || key === '') return undefined;
    const existingQueue = queuesByOrderingKey.get(key);
    if (existingQueue !== undefined) return existingQueue;
    const keyQueue: OrderingKeyQueue = {
      key,
      waiting: linkedQueue(),
      outstanding: new Set(),
      queued: false,
      backoff: { alarm: createAlarm(() => requeueOrDelete(keyQueue)), setIn: undefined },
    };
    queuesByOrderingKey.set(key, keyQueue);
    return keyQueue;
  };
  /** Marks an ordering key's queue as ready if it can be delivered, or deletes the queue if it is empty. */
  const requeueOrDelete = (keyQueue: OrderingKeyQueue): void => {
    if (keyQueue.outstanding.size > 0 || keyQueue.queued || keyQueue.backoff.alarm.index >= 0) return;
    if (keyQueue.waiting.size() === 0) {
      queuesByOrderingKey.delete(keyQueue.key);
    } else {
      keyQueue.queued = true;
      readyQueue.push(keyQueue);
    }
  };
  const scheduleBackoff = (backoff: Backoff, { at, among }: RedeliveryTime): void => {
    // The ordering key may already be backing off on a different clock, so remove the old alarm first.
    backoff.setIn?.remove(backoff.alarm);
    backoff.setIn = among;
    among.set(backoff.alarm, at);
  };
  const fitsCapacity = (
    entry: Entry,
    takenEntries: readonly Entry[],
    takenBytes: number,
    capacity: ConsumerCapacity,
  ): boolean =>
    takenEntries.length < capacity.messages &&
    (takenBytes + entry.bytes <= capacity.bytes || (takenEntries.length === 0 && capacity.oversize));

  return {
    add({ message, publishTimeMs, bytes }) {
      const keyQueue = getOrCreateKeyQueue(message.orderingKey);
      const entry: Entry = {
        message,
        publishTimeMs,
        bytes,
        serial: nextSerial++,
        line: keyQueue,
        failures: 0,
        countedFailures: 0,
        backoff: undefined,
      };
      waitingCount += 1;
      if (keyQueue === undefined) {
        readyQueue.push(entry);
      } else {
        keyQueue.waiting.push(entry);
        requeueOrDelete(keyQueue);
      }
      return entry;
    },
    hasReady: () => readyQueue.size() > 0,
    take(capacity, isStale) {
      const takenEntries: Entry[] = [];
      let takenBytes = 0;
      const takeOne = (entry: Entry): void => {
        waitingCount -= 1;
        if (isStale(entry)) return;
        entry.line?.outstanding.add(entry);
        takenEntries.push(entry);
        takenBytes += entry.bytes;
      };
      for (
        let next = readyQueue.peek();
        next !== undefined && takenEntries.length < capacity.turn;
        next = readyQueue.peek()
      ) {
        const firstEntry = 'waiting' in next ? next.waiting.peek() : next;
        if (firstEntry !== undefined && !fitsCapacity(firstEntry, takenEntries, takenBytes, capacity)) break;
        readyQueue.shift();
        if (!('waiting' in next)) {
          takeOne(next);
          continue;
        }
        next.queued = false;
        for (let entry = firstEntry; entry !== undefined; entry = next.waiting.peek()) {
          if (!fitsCapacity(entry, takenEntries, takenBytes, capacity)) break;
          next.waiting.shift();
          takeOne(entry);
          if (capacity.oneOfAKey && next.outstanding.size > 0) break;
        }
        requeueOrDelete(next);
      }
      return takenEntries;
    },
    done(entry) {
      entry.line?.outstanding.delete(entry);
      if (entry.line !== undefined) requeueOrDelete(entry.line);
    },
    putBack(entry, redeliveryTime) {
      const { line } = entry;
      if (line === undefined) {
        waitingCount += 1;
        if (redeliveryTime === undefined) readyQueue.push(entry);
        else {
          entry.backoff ??= { alarm: createAlarm(() => readyQueue.push(entry)), setIn: undefined };
          scheduleBackoff(entry.backoff, redeliveryTime);
        }
        return [];
      }
      const laterEntries = [...line.outstanding].filter((otherEntry) => otherEntry.serial > entry.serial);
      for (const otherEntry of [entry, ...laterEntries].toReversed()) {
        line.outstanding.delete(otherEntry);
        line.waiting.pushFront(otherEntry);
        waitingCount += 1;
      }
      if (redeliveryTime !== undefined) scheduleBackoff(line.backoff, redeliveryTime);
      requeueOrDelete(line);
      return laterEntries;
    },
    size: () => waitingCount,
  };
}
