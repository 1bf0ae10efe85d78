import type { PubsubMessage } from '../wire.ts';
import type { Entry } from './backlog.ts';
import type { Deadlines } from './deadlines.ts';
import type { Lease } from './lease.ts';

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

export function describeEntry(entry: Entry, activeLease: Lease | undefined, nackDelays: Deadlines): Waiting {
  const { message, publishTimeMs, failures, line } = entry;
  const { alarm: backoffAlarm, setIn } = (line ?? entry).backoff ?? {};
  const isFirst = line === undefined || (line.outstanding.size === 0 && line.waiting.peek() === entry);
  const commonFields = { message, publishTimeMs, failures };
  if (activeLease !== undefined)
    return { ...commonFields, state: 'in flight', untilMs: activeLease.deadline.at };
  if (!isFirst) return { ...commonFields, state: 'behind its key' };
  if (backoffAlarm === undefined || backoffAlarm.index < 0) return { ...commonFields, state: 'ready' };
  // The delay after a nack is in real time, so it has no `untilMs` on the stack's clock.
  return {
    ...commonFields,
    state: 'backing off',
    ...(setIn !== nackDelays && { untilMs: backoffAlarm.at }),
  };
}
