/**
 * Runs a handler in a transaction that also completes its claim and stores its outgoing messages.
 *
 * The claim is not locked while the handler runs, so lease renewals continue. They pause for the commit, which is
 * conditional on the claim's revision. If the commit's outcome is unknown, the claim is deleted at that revision before
 * an outcome is returned, so a late commit is rejected.
 */
import type { Clock, Moment } from '../../core/clock.ts';
import { countsAsAttempt, leaseLost, textOf, TransientError } from '../../core/errors.ts';
import { noOutcomeError } from '../../core/compose.ts';
import type { Context } from '../../core/handler.ts';
import type { Message } from '../../core/message.ts';
import { ack, isOutcome, type Outcome, outcomeOf, retry } from '../../core/outcome.ts';
import type { Row } from '../../outbox/rows.ts';
import { publishing } from '../../publish/publishing.ts';
import { ATTR, count, record } from '../../telemetry/instruments.ts';
import { outcomeAttributes } from '../../telemetry/spans.ts';
import type { HeldClaim } from '../claim-store.ts';
import type { GrantedClaim, ReceivedDelivery } from '../claiming.ts';
import { deadlineSignal } from '../../async/deadline-signal.ts';
import type { Completion, InboxStore } from './store.ts';
import { holdLease, type Lease } from '../lease.ts';
import { rowCollector } from './outbox-rows.ts';
import { reasonNotToStart } from '../run-claimed.ts';
import type { DedupSettings } from '../settings.ts';
import { inTime, unlessAborted } from '../../async/time-limit.ts';
import { withReplyTimeout } from './reply-timeout.ts';

/** The context of a handler in the inbox, with the transaction that also records its message as done. */
export type InboxContext<Tx> = Context &
  Readonly<{
    transaction: Tx;
    /**
     * Calls `work` after this run's writes commit and before any message is published. Use it for logs and metrics. It
     * is not called if the run rolls back, if the process crashes or if the commit cannot be confirmed, so don't use it
     * for anything essential. Errors from `work` are logged.
     */
    afterCommit(work: () => void): void;
  }>;
/** A handler whose writes commit together with the record of its message. */
export type InboxHandler<Tx> = (message: Message, context: InboxContext<Tx>) => Promise<Outcome>;

type TransactionResult =
  | Readonly<{
      kind: 'committed';
      outcome: Outcome;
      /** Absent if the commit's reply was lost. The rows are then read from the store. */
      rows?: readonly Row[];
    }>
  | Readonly<{ kind: 'rolledBack'; outcome: Outcome }>;

export type RunInTransaction = (
  received: ReceivedDelivery,
  claimed: GrantedClaim,
  sentAt: Moment,
) => Promise<TransactionResult>;

export type InboxRunOptions = Readonly<{
  clock: Clock;
  settings: DedupSettings;
  hasPublisher: boolean;
  maxBytes: number;
  project: string | undefined;
}>;

/** An error that the database client does not retry. */
class RolledBack extends Error {}

export function runInTransaction<Tx>(
  store: InboxStore<Tx>,
  handler: InboxHandler<Tx>,
  options: InboxRunOptions,
): RunInTransaction {
  const { clock, settings } = options;

  /** Runs the handler once and rethrows its error. */
  const run = async (
    transaction: Tx,
    { message, context }: ReceivedDelivery,
    { held, fencingToken }: GrantedClaim,
    lease: Lease,
    onCall: (call: Promise<unknown>) => void,
  ): Promise<Readonly<{ outcome: Outcome; rows: readonly Row[]; wanted: readonly (() => void)[] }>> => {
    const { transactionMs, maxMessageBytes } = store;
    const project = options.project ?? store.outbox.project();
    const collector = rowCollector(held.request, { ...options, maxMessageBytes, project });
    const createTimeoutError = (): unknown =>
      new TransientError(
        'TRANSACTION_TIMED_OUT',
        `The handler took longer than ${transactionMs} ms (attemptTimeout), so its transaction was rolled back.`,
      );
    const guard = deadlineSignal(clock, lease.signal, clock.monotonic() + transactionMs, createTimeoutError);
    const { signal } = guard;
    const inner = { ...context, signal, fencingToken };
    const afterCommitCallbacks: (() => void)[] = [];
    const afterCommit = (call: () => void): void => void afterCommitCallbacks.push(call);
    const work = publishing(collector, { maxBytes: options.maxBytes })(async () => {
      const outcome: unknown = await handler(message, { ...inner, transaction, afterCommit });
      if (isOutcome(outcome)) return outcome;
      throw noOutcomeError(outcome, context.isLastTry === true);
    });
    const startMs = clock.monotonic();
    let outcome: Outcome | undefined;
    try {
      outcome = await unlessAborted(signal, () => {
        const call = work(message, inner);
        onCall(call);
        return call;
      });
      signal.throwIfAborted();
      return { outcome, rows: collector.rows, wanted: afterCommitCallbacks };
    } catch (error) {
      outcome = outcomeOf(error);
      throw error;
    } finally {
      guard.close();
      if (outcome !== undefined) measure(context, clock.monotonic() - startMs, outcome, lease);
    }
  };

  return async (received, claimed, sentAt) => {
    const { context } = received;
    let { held } = claimed;
    const startBlocker = reasonNotToStart(clock, sentAt, context, settings);
    if (startBlocker !== undefined) {
      await withdraw(store, held, context);
      const error = leaseLost(`The handler was not started: ${startBlocker}.`);
      return { kind: 'rolledBack', outcome: retry(error) };
    }
    const { deadline: deliveryDeadline, signal: parent, log } = context;
    const lease = holdLease(store, clock, { held, sentAt, deliveryDeadline, parent, log });
    let attempts = 0;
    let hasEnded = false;
    let handlerOutcome: Outcome | undefined;
    let rows: readonly Row[] = [];
    // The callbacks of the latest run, which is the only run that can have committed.
    let afterCommitCallbacks: readonly (() => void)[] = [];

    let running: Promise<unknown> | undefined;
    const onCall = (call: Promise<unknown>): void => {
      running = call;
      const clearRunning = (): void => {
        if (running === call) running = undefined;
      };
      call.then(clearRunning, clearRunning);
    };

    const confirmClaim = async (): Promise<HeldClaim> => {
      const status = await store.look(held);
      if (status.kind === 'held') return status.held;
      throw status.kind === 'lost'
        ? leaseLost('Another delivery has taken over the claim.')
        : new RolledBack();
    };
    const attempt = async (transaction: Tx): Promise<Completion> => {
      if (hasEnded) throw new RolledBack();
      attempts += 1;
      handlerOutcome = undefined;
      if (attempts > 1) {
        lease.signal.throwIfAborted();
        // The attempt before may have been committed and its reply lost: then the handler need not run again.
        held = await confirmClaim();
        lease.resume();
      }
      ({
        outcome: handlerOutcome,
        rows,
        wanted: afterCommitCallbacks,
      } = await run(transaction, received, claimed, lease, onCall));
      if (handlerOutcome.kind !== 'ack') throw new RolledBack();
      const paused = await lease.pause();
      held = paused.certain ? paused.held : await confirmClaim();
      lease.signal.throwIfAborted();
      return { held, rows };
    };

    let failure: unknown;
    try {
      await withReplyTimeout(clock, (watch) =>
        store.transact(
          (tx) => watch(() => attempt(tx)),
          () => running,
        ),
      );
      callEach(afterCommitCallbacks, context);
      return { kind: 'committed', outcome: handlerOutcome ?? ack(), rows };
    } catch (error) {
      failure = error;
    } finally {
      hasEnded = true;
      held = await lease.stop();
    }
    const end = await withdraw(store, held, context);
    if (end === 'completed') {
      callEach(afterCommitCallbacks, context);
      return { kind: 'committed', outcome: ack() };
    }
    const outcome = outcomeAfter({ end, said: handlerOutcome, failure, isLost: lease.isLost() });
    if (outcome.kind === 'retry' && !countsAsAttempt(outcome.error)) {
      await awaitAbandoned(clock, running, context, store.transactionMs);
    }
    return { kind: 'rolledBack', outcome };
  };
}

/** Longer than the second that in-order delivery gives a handler after aborting it. */
const HUNG_HANDLER_GRACE_MS = 2_000;

/**
 * In-order delivery counts a start as an attempt if the handler outlives its lease. The inbox abandons such a handler and
 * rolls back, which would hide the hang. Inside an outer lease, it therefore waits for the handler after the rollback.
 */
async function awaitAbandoned(
  clock: Clock,
  call: Promise<unknown> | undefined,
  { fencingToken, deadline }: Context,
  transactionMs: number,
): Promise<void> {
  if (call === undefined || fencingToken === undefined) return;
  const remainingMs = Math.min(Math.max(deadline - clock.monotonic(), 0), transactionMs);
  await inTime(
    clock,
    remainingMs + HUNG_HANDLER_GRACE_MS,
    new AbortController().signal,
    Promise.allSettled([call]),
  );
}

function callEach(afterCommitCallbacks: readonly (() => void)[], { log }: Context): void {
  for (const call of afterCommitCallbacks) {
    try {
      call();
    } catch (error) {
      log.warn('An afterCommit callback failed.', { error: textOf(error) });
    }
  }
}

type UncommittedRun = Readonly<{
  end: 'withdrawn' | 'lost' | 'unknown';
  said: Outcome | undefined;
  failure: unknown;
  isLost: boolean;
}>;

/** Returns the outcome for a message that has no confirmed commit. */
function outcomeAfter({ end, said, failure, isLost }: UncommittedRun): Outcome {
  const failureOutcome = said === undefined || said.kind === 'ack' ? outcomeOf(failure) : said;
  if (end === 'lost' || (isLost && failureOutcome.kind === 'retry')) {
    return retry(leaseLost('The lease was lost while the handler ran.', failure));
  }
  // Another delivery, or a commit of this one that is still on its way, may do the work: the message must not be
  // dead-lettered.
  if (end === 'unknown' && failureOutcome.kind === 'deadLetter') return retry(failureOutcome.error);
  return failureOutcome;
}

/** After `unknown`, the claim expires with its lease. */
export async function withdraw<Tx>(
  store: InboxStore<Tx>,
  held: HeldClaim,
  { log }: Context,
): Promise<UncommittedRun['end'] | 'completed'> {
  try {
    return await store.withdraw(held);
  } catch (error) {
    const { key } = held.request;
    log.warn('Could not release a claim. It will expire with its lease.', {
      event: 'dedup_release_failed',
      key,
      error: textOf(error),
    });
    return 'unknown';
  }
}

function measure(context: Context, milliseconds: number, outcome: Outcome, lease: Lease): void {
  const attributes = { [ATTR.consumer]: context.consumer, [ATTR.capability]: 'once' };
  record('handler', milliseconds, { ...attributes, ...outcomeAttributes(outcome) });
  if (lease.isLost()) count('leasesLost', attributes);
}
