/**
 * Runs one handler of a batch under its stream's lease. The handler's signal is aborted at the lease's or the host's
 * deadline, or when the lease is lost. A handler that ignores the signal is abandoned one second later, and its result
 * is not recorded.
 */
import type { Clock } from '../../core/clock.ts';
import { requireOutcome } from '../../core/compose.ts';
import { ConfigError, leaseLost } from '../../core/errors.ts';
import type { Context } from '../../core/handler.ts';
import type { MessageHeader } from '../../core/message-log.ts';
import { type Outcome, outcomeOf, retry } from '../../core/outcome.ts';
import type { VisitContext } from '../stream/mailbox.ts';

export type Lease = Readonly<{
  owner: string;
  /** The version of the commit that wrote the lease. Every later lease of the stream has a greater token. */
  token: string;
  /** Monotonic time after which no number starts. It counts from when that commit was sent. */
  deadline: number;
  /** Aborts each run before its deadline, so that the stream can record the result in time (out-of-time.ts). */
  abortsEarly?: boolean;
  /** Checks both the monotonic and the wall clock, because the machine may have been suspended. */
  isOver(): boolean;
}>;

export type RunResult =
  | Readonly<{
      kind: 'finished';
      outcome: Outcome;
      aborted: boolean;
      heldMessage?: MessageHeader | undefined;
    }>
  /** The handler ignores its signal. It may still be writing. */
  | Readonly<{ kind: 'hung' }>;

const ABANDON_GRACE_MS = 1_000;
const MAX_COMMIT_TIME_MS = 5_000;
/** A shorter run keeps all of its time, because an early abort would repeat publishes that were about to succeed. */
const MIN_RUN_MS = 25_000;

/** `lost` is aborted when another process has taken the lease. */
export async function runUnderLease(
  clock: Clock,
  lease: Lease,
  lostSignal: AbortSignal,
  source: string,
  context: VisitContext,
  handle: (context: Context) => Promise<Outcome>,
): Promise<RunResult> {
  const deadline = Math.min(lease.deadline, context.deadline);
  const remainingMs = deadline - clock.monotonic();
  if (remainingMs <= 0 || lease.isOver() || context.signal.aborted || lostSignal.aborted) {
    return { kind: 'finished', outcome: retry(leaseExpiredError('the handler was called')), aborted: true };
  }
  const controller = new AbortController();
  let abandonHandler = (): void => undefined;
  const handlerAbandoned = new Promise<'hung'>((resolve) => (abandonHandler = () => resolve('hung')));
  let cancelAbandon = (): void => undefined;
  const abort = (): void => {
    if (controller.signal.aborted) return;
    controller.abort(leaseLost("The stream's lease expired or was lost, or the delivery timed out."));
    cancelAbandon = clock.after(ABANDON_GRACE_MS, abandonHandler);
  };
  const spareMs = lease.abortsEarly ? Math.max(0, remainingMs - MIN_RUN_MS) : 0;
  const commitTimeMs = Math.min(MAX_COMMIT_TIME_MS, spareMs);
  const cancelAbort = clock.after(remainingMs - commitTimeMs, abort);
  for (const signal of [context.signal, lostSignal]) signal.addEventListener('abort', abort, { once: true });
  const { consumer, now, log } = context;
  const innerContext: Context = {
    consumer,
    source,
    now,
    deadline,
    signal: controller.signal,
    log,
    fencingToken: lease.token,
  };
  try {
    const outcome = await Promise.race([runHandler(handle, innerContext), handlerAbandoned]);
    if (outcome === 'hung') return { kind: 'hung' };
    return { kind: 'finished', outcome, aborted: controller.signal.aborted };
  } finally {
    cancelAbort();
    cancelAbandon();
    for (const signal of [context.signal, lostSignal]) signal.removeEventListener('abort', abort);
  }
}

/**
 * Throws `LEASE_LOST` if the run's time is over. Call it after any wait that precedes the handler. It also checks the
 * clock, because a reply can arrive before the timer fires.
 */
export function assertInTime(clock: Clock, { signal, deadline }: Context): void {
  if (signal.aborted || clock.monotonic() >= deadline) throw leaseExpiredError('the message was read');
}

const leaseExpiredError = (event: string): Error =>
  leaseLost(`The stream's lease expired or the delivery timed out before ${event}.`);

async function runHandler(
  handle: (context: Context) => Promise<Outcome>,
  context: Context,
): Promise<Outcome> {
  try {
    const outcome = requireOutcome(await handle(context));
    // Nothing receives a held message's outcome, so its outgoing messages would be lost silently.
    if (outcome.kind === 'ack' && outcome.publish !== undefined && outcome.publish.length > 0) {
      const advice = 'Put the publishing middleware inside the ordering middleware.';
      return retry(
        new ConfigError('NOT_PUBLISHED', `The handler returned messages that were not published. ${advice}`),
      );
    }
    return outcome;
  } catch (error) {
    return outcomeOf(error);
  }
}
