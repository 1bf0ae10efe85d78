/**
 * Renews a claim while its handler runs, and tracks locally how long the lease is certain to last.
 *
 * The local lease counts from when the last confirmed write was sent, so it always ends before the store's lease. It
 * uses both clocks, because the monotonic clock stops while the machine is suspended. Only one write is in flight at
 * a time, and renewals stop before the claim is completed or released.
 */
import { type Clock, elapsedMs, type Moment, momentOf } from '../core/clock.ts';
import { leaseLost, textOf, TransientError } from '../core/errors.ts';
import type { Log } from '../core/log.ts';
import type { HeldClaim } from './claim-store.ts';
import { deadlineSignal } from '../async/deadline-signal.ts';

/** What a lease needs to know about its claim. */
type Leased = Readonly<{ request: Readonly<{ key: string; leaseMs: number }> }>;

type Renewer<Held> = Readonly<{
  renew(
    held: Held,
    nonce: number,
  ): Promise<Readonly<{ kind: 'renewed'; held: Held; nonce: number }> | Readonly<{ kind: 'lost' }>>;
}>;

export type Lease<Held = HeldClaim> = Readonly<{
  /** Aborted if the lease is lost, or if the delivery times out or is aborted. It is created on first use. */
  signal: AbortSignal;
  /** True once the claim may belong to another delivery. */
  isLost(): boolean;
  /**
   * Stops renewing until `resume`, waits for a renewal in flight, and returns the latest claim. `certain` is false if
   * the outcome of the last renewal is unknown.
   */
  pause(): Promise<Readonly<{ held: Held; certain: boolean }>>;
  resume(): void;
  /** Stops renewing, waits for a renewal in flight, and returns the latest claim. */
  stop(): Promise<Held>;
}>;

export type LeaseOptions<Held = HeldClaim> = Readonly<{
  held: Held;
  /** When the claim was sent. For an adopted claim, it is the owner's first attempt. */
  sentAt: Moment;
  /** The delivery's deadline on the monotonic clock. Renewals stop then. */
  deliveryDeadline: number;
  parent: AbortSignal;
  log: Log;
}>;

/** Pause before a renewal of unknown outcome is tried again. */
const RETRY_MS = 1_000;

export function holdLease<Held extends Leased>(
  store: Renewer<Held>,
  clock: Clock,
  options: LeaseOptions<Held>,
): Lease<Held> {
  const { deliveryDeadline, log } = options;
  const { leaseMs, key } = options.held.request;
  const pauseMs = Math.min(RETRY_MS, leaseMs / 10);
  /** When the renewal of each nonce was sent. */
  const sent = [options.sentAt];
  let held = options.held;
  /** When the last confirmed write was sent. */
  let confirmedAt = options.sentAt;
  let lost = false;
  let certain = true;
  let nonce = 0;

  const leaseDeadline = (): number => confirmedAt.monotonicMs + leaseMs;
  const isOver = (): boolean => elapsedMs(clock, confirmedAt) >= leaseMs;
  const late = (): unknown => {
    lost ||= isOver();
    return lost
      ? leaseLost('The lease could not be renewed in time while the handler was running.')
      : new TransientError('DELIVERY_TIMED_OUT', 'The delivery timed out while the handler was running.');
  };
  const end = (): number => Math.min(leaseDeadline(), deliveryDeadline);
  const guard = deadlineSignal(clock, options.parent, end(), late, isOver);
  let beating = true;
  let cancel = (): void => {};
  let writing: Promise<void> | undefined;

  const renew = async (): Promise<number> => {
    nonce += 1;
    const mine = nonce;
    sent[mine] = momentOf(clock);
    certain = false;
    try {
      const answer = await store.renew(held, mine);
      certain = true;
      if (answer.kind === 'lost') {
        lost = true;
        guard.abort(leaseLost('Another delivery has taken over the claim.'));
        return 0;
      }
      held = answer.held;
      const writtenAt = sent[answer.nonce] ?? options.sentAt;
      if (writtenAt.monotonicMs > confirmedAt.monotonicMs) confirmedAt = writtenAt;
      guard.moveTo(end());
      return Math.max(writtenAt.monotonicMs + leaseMs / 3 - clock.monotonic(), pauseMs);
    } catch (error) {
      log.warn('Could not renew a claim.', { event: 'dedup_renewal_failed', key, error: textOf(error) });
      return pauseMs;
    }
  };
  const beat = async (): Promise<void> => {
    const waitMs = await renew();
    writing = undefined;
    if (beating) schedule(waitMs);
  };
  /** Sets only a timer, because most handlers finish before the first renewal. */
  const schedule = (waitMs: number): void => {
    if (guard.isAborted()) return;
    cancel = clock.after(waitMs, () => {
      if (!guard.isAborted()) writing = beat();
    });
  };
  const start = (): void => schedule(leaseDeadline() - (leaseMs * 2) / 3 - clock.monotonic());
  const pause = async () => {
    beating = false;
    cancel();
    if (writing !== undefined) await writing;
    return { held, certain };
  };
  start();

  return {
    get signal() {
      return guard.signal;
    },
    isLost: () => lost || isOver(),
    pause,
    resume() {
      if (beating) return;
      beating = true;
      if (writing === undefined) start();
    },
    async stop() {
      beating = false;
      cancel();
      if (writing !== undefined) await writing;
      guard.close();
      return held;
    },
  };
}
