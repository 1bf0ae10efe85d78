import type { PubsubMessage } from './wire.ts';

type WaitingState = 'ready' | 'in flight' | 'backing off' | 'behind its key';

/** A message that a subscription has not got rid of. */
export type Waiting = Readonly<{
  message: PubsubMessage;
  publishTimeMs: number;
  state: WaitingState;
  /** When the ack deadline or the backoff ends, milliseconds since the epoch; absent where no time decides. */
  untilMs?: number;
  /** Nacks and deadlines that passed. */
  failures: number;
}>;
