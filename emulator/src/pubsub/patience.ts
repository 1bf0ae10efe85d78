/**
 * A grace period for leases that would expire because the clock was moved. Clients run in real time, so a move past an
 * ack deadline leaves them no time to ack or to extend the lease.
 *
 * Such a lease does not expire immediately, because its ack may be in transit (Google's clients batch acks for up to
 * 100 ms). The move pauses and waits in real time while the client keeps responding, up to a limit.
 *
 * If the lease then expires, that does not count as a delivery attempt. The exception is a message that a unary pull
 * received before the move. Such a client does not extend leases automatically, and the move is meant to expire its
 * lease. One move expires at most one lease per message. A later lease gets its full deadline after the move.
 *
 * Pushes need no grace period, because a move already waits for pending push requests.
 */
import type { Cancel, Clock, Move } from '../clock.ts';
import type { Entry } from './backlog.ts';
import type { Consumer, Lease } from './lease.ts';

export type Patience = Readonly<{
  /** Returns the timing fields for a new lease. */
  given(): Pick<Lease, 'since' | 'givenIn'>;
  extended(held: Lease): void;
  /** The client has acknowledged or nacked the message. */
  answered(held: Lease): void;
  /** Called when the lease ends, for any reason. */
  over(held: Lease): void;
  /** Handles a lease that has reached its deadline. Extends or expires the lease, either now or after a wait. */
  due(held: Lease): void;
  /** Returns the number of leases that are in their grace period. */
  waiting(): number;
  close(): void;
}>;

export type PatiencePorts = Readonly<{
  isHeld(held: Lease): boolean;
  /** Restarts the lease's full ack deadline. */
  extend(held: Lease): void;
  expire(held: Lease, counts: boolean): void;
  /** Called after a lease expires at the end of its grace period. */
  afterWait(): void;
}>;

/**
 * The grace period in real milliseconds. It starts at the delivery, the last extension or the client's last response to
 * another message, whichever is latest. It far exceeds the clients' 100 ms ack batching, to allow for busy machines.
 */
const ANSWER_MS = 2_000;
/**
 * The grace period for a message that a unary pull received before the move. It is short because such a client sends
 * acks immediately and is often itself waiting for the move. Redelivery tests should not take seconds.
 */
const ANSWER_TO_PULL_MS = 150;
/** The maximum grace period, even if the client keeps responding to other messages. */
const LONGEST_WAIT_MS = 10_000;
/** The tolerance for comparing two floating-point durations. */
const ROUNDING_MS = 1;

export function createPatience(clock: Clock, ports: PatiencePorts): Patience {
  const { moves } = clock;
  const real = moves?.real ?? clock;
  const waits = new Map<Lease, Cancel>();
  const lastAnswer = new WeakMap<Consumer, number>();
  /** The move in which a wait for this client timed out. Its other leases get no grace period during that move. */
  const silentIn = new WeakMap<Consumer, Move>();
  const endedIn = new WeakMap<Entry, Move>();

  const now = (): Lease['since'] => ({ clockMs: clock.now(), realMs: real.now() });
  const stopWaiting = (held: Lease): void => {
    waits.get(held)?.();
    waits.delete(held);
  };
  /** Whether more clock time than real time has passed since the lease was granted or extended. */
  const isHurried = ({ since }: Lease): boolean =>
    clock.now() - since.clockMs > real.now() - since.realMs + ROUNDING_MS;

  function wait(held: Lease, startMs: number): void {
    const { consumer, since } = held;
    const heard = Math.max(since.realMs, lastAnswer.get(consumer) ?? 0);
    const leftMs = Math.min(heard + answerMs(held), startMs + LONGEST_WAIT_MS) - real.now();
    const move = moves?.current();
    const isSilent = move !== undefined && silentIn.get(consumer) === move;
    if (leftMs > 0 && !isSilent) {
      const again = (): void => {
        wait(held, startMs);
        if (!waits.has(held)) ports.afterWait();
      };
      waits.set(held, real.after(leftMs, again));
      return;
    }
    const waited = waits.delete(held);
    if (move !== undefined) {
      endedIn.set(held.entry, move);
      if (waited) silentIn.set(consumer, move);
    }
    ports.expire(held, isTakenBefore(held));
  }

  return {
    given: () => ({ since: now(), givenIn: moves?.current() }),
    extended(held) {
      stopWaiting(held);
      held.since = now();
    },
    answered({ consumer }) {
      lastAnswer.set(consumer, real.now());
      silentIn.delete(consumer);
    },
    over: stopWaiting,
    due(held) {
      if (held.consumer.kind === 'push' || !isHurried(held)) return ports.expire(held, true);
      const move = moves?.current();
      if (move === undefined || endedIn.get(held.entry) !== move) return wait(held, real.now());
      move.atEnd(() => {
        if (!ports.isHeld(held)) return;
        held.since = now();
        ports.extend(held);
      });
    },
    waiting: () => waits.size,
    close() {
      for (const cancel of waits.values()) cancel();
      waits.clear();
    },
  };
}

/** Whether a unary pull received the message before the move. */
const isTakenBefore = ({ consumer, givenIn }: Lease): boolean =>
  consumer.kind === 'pull' && givenIn === undefined;

const answerMs = (held: Lease): number => (isTakenBefore(held) ? ANSWER_TO_PULL_MS : ANSWER_MS);
