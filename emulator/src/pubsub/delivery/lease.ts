/** Types for a lease, which is a delivery that awaits an ack or a nack, and for the consumer that holds it. */
import type { Move } from '../../time/clock.ts';
import type { Entry, ConsumerCapacity } from './backlog.ts';
import type { Alarm } from './deadlines.ts';
import type { ReceivedMessage } from '../wire.ts';

export type Lease = {
  readonly ackId: string;
  readonly entry: Entry;
  readonly consumer: Consumer;
  /** The attempt number that the subscriber sees. It is 0 without a dead-letter policy. */
  readonly deliveryAttempt: number;
  readonly deadline: Alarm;
  /** When the lease was granted or last extended, both on the emulator's clock and in real time. */
  since: Readonly<{ clockMs: number; realMs: number }>;
  /** The clock advance that was in progress when the lease was granted, if any. */
  readonly givenIn: Move | undefined;
  /** Added to the backoff after a nack. */
  extraBackoffMs?: number;
};

export type LeaseEnd = 'acked' | 'failed' | 'revoked';

/** A receiver of messages: a streaming pull, a waiting unary pull or a push endpoint. */
export type Consumer = Readonly<{
  kind: 'stream' | 'pull' | 'push';
  ackDeadlineSeconds(): number;
  /** Returns the consumer's free capacity, or undefined if it cannot accept messages now. */
  room(): ConsumerCapacity | undefined;
  deliver(leases: readonly Lease[]): void;
  /** Called when the lease ends, for any reason. */
  released(lease: Lease, end: LeaseEnd): void;
}>;

export const toReceivedMessage = ({ ackId, entry, deliveryAttempt }: Lease): ReceivedMessage => ({
  ackId,
  message: entry.message,
  deliveryAttempt,
});
