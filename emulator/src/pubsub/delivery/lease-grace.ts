/**
 * A grace period for leases that would expire because the clock was advanced. Clients run in real time, so advancing
 * past an ack deadline leaves them no time to ack or to extend the lease.
 *
 * Such a lease does not expire immediately, because its ack may be in transit (Google's clients batch acks for up to
 * 100 ms). The clock pauses and waits in real time while the client keeps responding, up to a limit.
 *
 * If the lease then expires, that does not count as a delivery attempt. The exception is a message that a unary pull
 * received before the clock was advanced. Such a client does not extend leases automatically, so the expiry is
 * intended.
 *
 * One advance of the clock (a `Move`) expires at most one lease per message. The message's next lease gets its full
 * deadline after the advance ends. Pushes need no grace period, because the clock already waits for pending push
 * requests.
 */
import type { Cancel, Clock, Move } from '../../time/clock.ts';
import type { Entry } from './backlog.ts';
import type { Consumer, Lease } from './lease.ts';

export type LeaseGrace = Readonly<{
  /** Returns the timing fields for a new lease. */
  given(): Pick<Lease, 'since' | 'givenIn'>;
  extended(lease: Lease): void;
  /** The client has acknowledged or nacked the message. */
  answered(lease: Lease): void;
  /** Called when the lease ends, for any reason. */
  over(lease: Lease): void;
  /** Handles a lease that has reached its deadline. Extends or expires the lease, either now or after a wait. */
  due(lease: Lease): void;
  /** Returns the number of leases that are in their grace period. */
  waiting(): number;
  close(): void;
}>;

export type LeaseGracePorts = Readonly<{
  isHeld(lease: Lease): boolean;
  /** Restarts the lease's full ack deadline. */
  extend(lease: Lease): void;
  expire(lease: Lease, countsAsAttempt: boolean): void;
  /** Called after a lease expires at the end of its grace period. */
  afterWait(): void;
}>;

/**
 * How long to wait for an ack, in real milliseconds, after the clock is advanced past a lease's deadline. The time
 * counts from the delivery, the last extension or the client's last ack or nack, whichever is latest. It far exceeds
 * the clients' 100 ms ack batching, to allow for busy machines.
 */
const GRACE_MS = 2_000;
/**
 * The grace period for a message that a unary pull received before the clock was advanced. It is short so that
 * redelivery tests do not take seconds. Such a client sends acks immediately, and is often itself waiting for the clock
 * to finish advancing.
 */
const UNARY_PULL_GRACE_MS = 150;
/** The maximum grace period, even if the client keeps responding to other messages. */
const MAX_GRACE_MS = 10_000;
/** The tolerance for comparing two floating-point durations. */
const ROUNDING_TOLERANCE_MS = 1;

export function createLeaseGrace(clock: Clock, ports: LeaseGracePorts): LeaseGrace {
  const { moves } = clock;
  const realClock = moves?.real ?? clock;
  const graceTimers = new Map<Lease, Cancel>();
  const lastResponseMs = new WeakMap<Consumer, number>();
  /**
   * For each client, the clock advance during which it failed to respond within its grace period. The client's other
   * leases get no grace period during that same advance.
   */
  const timedOutInMove = new WeakMap<Consumer, Move>();
  const expiredInMove = new WeakMap<Entry, Move>();

  const now = (): Lease['since'] => ({ clockMs: clock.now(), realMs: realClock.now() });
  const stopWaiting = (lease: Lease): void => {
    graceTimers.get(lease)?.();
    graceTimers.delete(lease);
  };
  /** Whether more clock time than real time has passed since the lease was granted or extended. */
  const wasShortenedByMove = ({ since }: Lease): boolean =>
    clock.now() - since.clockMs > realClock.now() - since.realMs + ROUNDING_TOLERANCE_MS;

  function waitForAckOrExpire(lease: Lease, startMs: number): void {
    const { consumer, since } = lease;
    const lastActivityMs = Math.max(since.realMs, lastResponseMs.get(consumer) ?? 0);
    const remainingMs = Math.min(lastActivityMs + graceMsOf(lease), startMs + MAX_GRACE_MS) - realClock.now();
    const move = moves?.current();
    const hasTimedOut = move !== undefined && timedOutInMove.get(consumer) === move;
    if (remainingMs > 0 && !hasTimedOut) {
      const recheckLease = (): void => {
        waitForAckOrExpire(lease, startMs);
        if (!graceTimers.has(lease)) ports.afterWait();
      };
      graceTimers.set(lease, realClock.after(remainingMs, recheckLease));
      return;
    }
    const wasInGracePeriod = graceTimers.delete(lease);
    if (move !== undefined) {
      expiredInMove.set(lease.entry, move);
      if (wasInGracePeriod) timedOutInMove.set(consumer, move);
    }
    ports.expire(lease, wasPulledBeforeMove(lease) || countsAllAttempts());
  }

  return {
    given: () => ({ since: now(), givenIn: moves?.current() }),
    extended(lease) {
      stopWaiting(lease);
      lease.since = now();
    },
    answered({ consumer }) {
      lastResponseMs.set(consumer, realClock.now());
      timedOutInMove.delete(consumer);
    },
    over: stopWaiting,
    due(lease) {
      if (lease.consumer.kind === 'push' || !wasShortenedByMove(lease)) return ports.expire(lease, true);
      const move = moves?.current();
      if (move === undefined || expiredInMove.get(lease.entry) !== move)
        return waitForAckOrExpire(lease, realClock.now());
      move.atEnd(() => {
        if (!ports.isHeld(lease)) return;
        lease.since = now();
        ports.extend(lease);
      });
    },
    waiting: () => graceTimers.size,
    close() {
      for (const cancel of graceTimers.values()) cancel();
      graceTimers.clear();
    },
  };
}

/** Whether a unary pull received the message before the clock started advancing. */
const wasPulledBeforeMove = ({ consumer, givenIn }: Lease): boolean =>
  consumer.kind === 'pull' && givenIn === undefined;

/**
 * The toolkit's own kill tests advance the clock past a dead process's leases, and Pub/Sub would count each of those as
 * an attempt. This internal switch is a variable so that it also reaches a stack that `dev` runs.
 */
const countsAllAttempts = (): boolean => process.env['TEST_COUNT_ALL_ATTEMPTS'] === '1';

const graceMsOf = (lease: Lease): number => (wasPulledBeforeMove(lease) ? UNARY_PULL_GRACE_MS : GRACE_MS);
