import type { PubsubMessage } from '../wire.ts';

type WaitingState = 'ready' | 'in flight' | 'backing off' | 'behind its key';

/** An unacknowledged message of a subscription, with its delivery state. */
export type Waiting = Readonly<{
  message: PubsubMessage;
  publishTimeMs: number;
  state: WaitingState;
  /**
   * When the ack deadline or the backoff ends, in milliseconds since the epoch. Absent if the state has no time limit.
   */
  untilMs?: number;
  /** The number of nacks and expired ack deadlines. */
  failures: number;
}>;
