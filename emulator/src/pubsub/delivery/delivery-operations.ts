/** The interface for delivering one subscription's messages, implemented in delivery.ts. */
import type { Steps } from '../../collections/steps.ts';
import type { Entry, UnackedMessage } from './backlog.ts';
import type { Consumer, Lease } from './lease.ts';
import type { Waiting } from './waiting-message.ts';
import type { StoredMessage } from './stored-messages.ts';

export type Delivery = Readonly<{
  /** Adds a published message. Consumers that are already connected do not receive it until `admit` is called. */
  enqueue(storedMessage: StoredMessage): void;
  /** Makes the enqueued messages available and dispatches them. */
  admit(): void;
  /**
   * Delivers all messages that can be delivered now. Call it whenever messages or consumer capacity may have become
   * available.
   */
  dispatch(): void;
  join(consumer: Consumer): void;
  leave(consumer: Consumer): void;
  /** Acknowledges the IDs that have a valid lease and returns the remaining IDs, except repeated exactly-once acks. */
  acknowledge(ackIds: readonly string[]): readonly string[];
  /**
   * Returns the IDs that would be acknowledged out of order, because an earlier message with the same ordering key is
   * outstanding and not in the list.
   */
  unordered(ackIds: readonly string[]): readonly string[];
  /**
   * Sets each ID's ack deadline in seconds, where 0 is a nack. Returns the IDs without a valid lease. The order of the
   * IDs does not matter. A nack revokes the later messages of its ordering key, but their IDs stay valid within the
   * same call.
   */
  modifyAckDeadlines(secondsByAckId: ReadonlyMap<string, number>): readonly string[];
  /** Adds a wait to the backoff that follows the lease's nack. Returns false if the ID has no valid lease. */
  postponeRedelivery(ackId: string, waitMs: number): boolean;
  /** Returns the leased messages to the backlog as if they had never been delivered. */
  takeBack(leases: readonly Lease[]): void;
  /** Returns all waiting and outstanding messages that are still within the retention period. */
  unacked(): readonly Entry[];
  /** Describes up to `limit` unacknowledged messages for inspection, in publish order. Has no side effects. */
  look(limit: number): readonly Waiting[];
  /** Returns the retained acknowledged messages. */
  acked(): readonly StoredMessage[];
  /**
   * Revokes all leases and replaces the backlog with `unacked`. The `acked` messages are kept if the subscription
   * retains acknowledged messages.
   */
  restart(unacked: readonly StoredMessage[], acked: readonly StoredMessage[]): void;
  /** Loads saved messages. Call it before the first consumer joins. */
  restore(unacked: readonly UnackedMessage[], acked: Set<StoredMessage>): Steps;
  outstanding(): number;
  /**
   * Counts the pending work that must finish before the clock can be advanced further. Examples are overdue leases
   * whose ack may still be in transit, and messages that were just nacked.
   */
  awaited(): number;
  backlog(): number;
  close(): void;
}>;
