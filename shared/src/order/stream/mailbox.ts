/**
 * The two kinds of request that wait for a stream's worker: deliveries and visits. Each is settled exactly once.
 *
 * A delivery has its own timer and is settled at its deadline, even if the worker is still waiting for something. A
 * *visit* is work that a sweep or a wake-up requests. It has no Pub/Sub delivery attempts to use up, so only a visit
 * may take over from a crashed process or restart a held message that failed.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import type { Clock } from '../../core/clock.ts';
import { leaseLost } from '../../core/errors.ts';
import type { Context, Handler, SweepContext } from '../../core/handler.ts';
import type { Message } from '../../core/message.ts';
import { type Outcome, retry } from '../../core/outcome.ts';
import { type HandlerTime, latestStart } from './handler-time.ts';
import type { PermitNeeded, Permit } from './permits.ts';
import type { StoredForm } from './stored-form.ts';
import type { StreamRef } from './stream-store.ts';

/** A message's position in its stream, its content hash and its identity (stored-form.ts). */
export type Arrival = Readonly<{
  key: string;
  number: number;
  hash: string;
  identity?: string | undefined;
  epoch: string | undefined;
}>;

/** A delivery or visit that lends its context and deadline to held messages, which have no delivery of their own. */
type Host = Readonly<{
  context: VisitContext;
  next: Handler;
  /** Monotonic time after which no held message starts. With `handlerTime`, neither does the delivery itself. */
  startUntil: number;
  /** True if it is settled or has timed out. */
  isOver(): boolean;
  /** Runs `work` in the asynchronous context in which it arrived. */
  within<Result>(work: () => Result): Result;
  /** The permit with which it may start one number. */
  permit: Permit;
}>;

export type Delivery = Host &
  Readonly<{
    arrival: Arrival;
    message: Message;
    context: Context;
    /** Monotonic. */
    arrivedAt: number;
    /** With `PermitNeeded`, the delivery returns to the worker when it has the permit. */
    settle(outcome: Outcome | PermitNeeded): void;
    /**
     * Stores a final outcome but keeps the delivery pending as a host. At the deadline, its timer returns this outcome.
     */
    deferOutcome(outcome: Outcome): void;
    deferredOutcome(): Outcome | undefined;
    /** Set after the message has been encoded for holding. */
    storedForm(): StoredForm | undefined;
    setStoredForm(storedForm: StoredForm): void;
    /** Whether a batch has been started without it while it waited. */
    hasMissedBatch(): boolean;
    markMissedBatch(): void;
  }>;

/** With `neededPermit`, the visit returns to the worker when it has the permit. */
export type VisitEnd = VisitResult & Readonly<{ neededPermit: Permit | undefined }>;

export type Visit = Host & Readonly<{ settle(end: VisitEnd): void; reject(error: unknown): void }>;

type HostOptions<Of> = Readonly<{
  context: Of;
  next: Handler;
  clock: Clock;
  permit: Permit;
  beganAt?: number | undefined;
  handlerTime?: HandlerTime | undefined;
}>;

/** `settle` is called once. */
export function delivery(
  options: HostOptions<Context>,
  arrival: Arrival,
  message: Message,
  settle: (outcome: Outcome | PermitNeeded) => void,
): Delivery {
  const { context, clock } = options;
  const { signal } = context;
  let isSettled = false;
  let finalOutcome: Outcome | undefined;
  let storedForm: StoredForm | undefined;
  let hasMissedBatch = false;
  const settleOnce = (outcome: Outcome | PermitNeeded): void => {
    if (isSettled) return;
    isSettled = true;
    cancelDeadlineTimer();
    signal.removeEventListener('abort', expireDelivery);
    settle(outcome);
  };
  const expireDelivery = (): void =>
    settleOnce(finalOutcome ?? retry(leaseLost('The delivery timed out while it waited for its stream.')));
  const cancelDeadlineTimer = clock.after(context.deadline - clock.monotonic(), expireDelivery);
  signal.addEventListener('abort', expireDelivery, { once: true });
  // An already aborted signal fires no event.
  if (signal.aborted) expireDelivery();
  return {
    ...hostFields(options),
    isOver: () => isSettled || signal.aborted || clock.monotonic() >= context.deadline,
    arrival,
    message,
    context,
    arrivedAt: clock.monotonic(),
    settle: settleOnce,
    deferOutcome: (outcome) => void (finalOutcome = outcome),
    deferredOutcome: () => finalOutcome,
    storedForm: () => storedForm,
    setStoredForm: (encodedForm) => void (storedForm = encodedForm),
    hasMissedBatch: () => hasMissedBatch,
    markMissedBatch: () => void (hasMissedBatch = true),
  };
}

export function visit(
  options: HostOptions<VisitContext>,
  onEnd: (end: VisitEnd) => void,
  onError: (error: unknown) => void,
): Visit {
  const { context, clock } = options;
  // A commit of unknown outcome may be recognized after the visit ends, and its batch still uses this host.
  let isSettled = false;
  return {
    ...hostFields(options),
    isOver: () => isSettled || context.signal.aborted || clock.monotonic() >= context.deadline,
    context,
    settle(end) {
      isSettled = true;
      onEnd(end);
    },
    reject(error) {
      isSettled = true;
      onError(error);
    },
  };
}

function hostFields({
  context,
  next,
  clock,
  permit,
  beganAt = clock.monotonic(),
  handlerTime,
}: HostOptions<VisitContext>) {
  return {
    next,
    permit,
    startUntil: latestStart(beganAt, context.deadline, handlerTime),
    within: AsyncLocalStorage.snapshot(),
  };
}

/** A delivery's context without `source`. A held message runs with the source that it arrived from. */
export type VisitContext = SweepContext;

export type VisitResult = Readonly<{
  /** Whether this visit worked on the stream. If not, nothing was due, or another process or visit has the stream. */
  taken: boolean;
  /** Numbers that ran in this visit and are counted as done. */
  drained: number;
}>;

/**
 * Continues one stream until the context's deadline. `beganAt` is the monotonic time at which the sweep began (default:
 * now), and held messages start only in the first half of the time from then to the deadline.
 *
 * Returns `taken: false` immediately if this process is already running or visiting the stream. Rejects with
 * TransientError `STORE_UNAVAILABLE` or `UNREADABLE_STATE`.
 */
export type VisitStream = (
  ref: StreamRef,
  context: VisitContext,
  next: Handler,
  beganAt?: number,
) => Promise<VisitResult>;
