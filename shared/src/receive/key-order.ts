/**
 * Tracks which messages of an ordering key may start. A streaming pull delivers several messages of one key at once,
 * and Google's client emits them without waiting for a handler: https://cloud.google.com/pubsub/docs/ordering
 *
 * After a nack, Pub/Sub redelivers the key from the nacked message on. Messages that it sent before it saw the nack can
 * still arrive, and would overtake. So the key stays closed until one of its nacked messages returns. That need not be
 * the first, which Pub/Sub may have dead-lettered. If none returns to this process, at most one new batch is nacked
 * needlessly, and its redelivery opens the key.
 */
import type { Clock } from '../core/clock.ts';

type KeyedMessage = Readonly<{ id: string; orderingKey?: string }>;

export type KeyOrder = Readonly<{
  /** Returns undefined if the message is not ordered. */
  keyOf(message: KeyedMessage): string | undefined;
  /** Returns false if a message that has just arrived must be nacked, because it could overtake a nacked message. */
  admit(message: KeyedMessage): boolean;
  canStart(message: KeyedMessage): boolean;
  started(message: KeyedMessage): void;
  settled(message: KeyedMessage): void;
  /** Closes the message's key. The message must be ordered. */
  nacked(message: KeyedMessage): void;
}>;

type ClosedKey = Readonly<{ nackedIds: Set<string>; untilMs: number }>;

/** Pub/Sub's longest ack deadline. After it, even a lost nack has taken effect. */
const MAX_CLOSED_MS = 600_000;
const MAX_CLOSED_KEYS = 10_000;

/** If `isEnabled` is false, no message is ordered. */
export function keyOrder(clock: Clock, isEnabled: boolean): KeyOrder {
  const busyKeys = new Set<string | undefined>();
  const closedKeys = new Map<string | undefined, ClosedKey>();
  const keyOf: KeyOrder['keyOf'] = ({ orderingKey }) => (isEnabled && orderingKey) || undefined;
  return {
    keyOf,
    admit(message) {
      const key = keyOf(message);
      const closedKey = closedKeys.get(key);
      if (closedKey && !closedKey.nackedIds.has(message.id) && clock.now() < closedKey.untilMs) return false;
      closedKeys.delete(key);
      return true;
    },
    canStart: (message) => keyOf(message) === undefined || !busyKeys.has(keyOf(message)),
    started: (message) => void busyKeys.add(keyOf(message)),
    settled: (message) => void busyKeys.delete(keyOf(message)),
    nacked(message) {
      const key = keyOf(message);
      const nackedIds = (closedKeys.get(key)?.nackedIds ?? new Set<string>()).add(message.id);
      closedKeys.delete(key);
      closedKeys.set(key, { nackedIds, untilMs: clock.now() + MAX_CLOSED_MS });
      const [oldestKey] = closedKeys.keys();
      if (closedKeys.size > MAX_CLOSED_KEYS) closedKeys.delete(oldestKey);
    },
  };
}
