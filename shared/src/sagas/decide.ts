/**
 * The saga state machine: computes an instance's next state from an event. It is pure and uses no clock or I/O. The
 * orchestrator runs it in a transaction on the instance, so concurrent events are applied one after the other.
 *
 * If a definition's function throws, the instance is parked and the event is dropped. The timer later resends the
 * command.
 */
import { cutText } from '../dead-letter/cut-text.ts';
import { textOf } from '../core/errors.ts';
import { hashOf } from '../core/hash.ts';
import { isObject, listOf } from '../core/options.ts';
import { propertyOf } from '../core/shown-value.ts';
import type { Outcome } from './attributes.ts';
import type { SagaDefinition } from './definition.ts';
import { type Draft, draftOf, resend, closeStep, noteProblem } from './draft.ts';
import {
  type Action,
  dueMs,
  type Instance,
  isDecided,
  isEnded,
  openAction,
  type SagaRef,
  stepOf,
} from './instance.ts';
import type { Sending } from './messages.ts';
import { cancel, type OperatorAnswer, type OperatorEvent, retryNow, settle } from './operations.ts';
import { advance, abort, stepRefused, stepSucceeded } from './progress.ts';
import { checkState, fitInstance, MAX_SETTLED_STATE_BYTES, MAX_STATE_BYTES, MAX_TEXT_BYTES } from './size.ts';
import { nextDueMs, withTimer } from './timer.ts';

/**
 * An event that the orchestrator applies to an instance.
 *
 * @internal
 */
export type SagaEvent = Readonly<{
  /** The `dedupId` of the message, for the history. */
  id?: string;
}> &
  (
    | Readonly<{ kind: 'start'; ref: SagaRef; body: string }>
    | Readonly<{
        kind: 'reply';
        step: string;
        action: Action;
        outcome: Outcome;
        reply: string;
        code?: string;
      }>
    | Readonly<{ kind: 'tick'; arm: number }>
    /** Sent by the sweep to replace a lost timer. */
    | Readonly<{ kind: 'sweep' }>
    | OperatorEvent
  );

/** The result of applying an event. */
export type SagaAnswer =
  | 'started'
  | 'moved'
  /** The event changed nothing because it was a duplicate, a late reply or an outdated timer. */
  | 'stale'
  /** There is no such instance. */
  | 'unknown'
  /** The ID was already started with different data, or its instance ended more than 32 days ago. */
  | 'conflict'
  /** A function of the definition threw. */
  | 'failed'
  | OperatorAnswer;

/**
 * What an event does to a saga: its next state, the commands to send, and its next timer.
 *
 * @internal
 */
export type Decision = Readonly<{
  answer: SagaAnswer;
  /** The instance to store. If it is absent, nothing is written or published. */
  instance?: Instance;
  commands: readonly Sending[];
  /** The next timer, which the orchestrator sends to itself as a delayed message. */
  tick?: Readonly<{ arm: number; atMs: number }>;
}>;

/** How overdue a timer must be before the sweep treats it as lost. */
export const SWEEP_GRACE_MS = 120_000;
/** The number of events kept in an instance's history. */
const HISTORY = 100;

/**
 * Applies an event to an instance and returns the new state and the messages to send. `nowMs` is the store's time when
 * it read the instance. `definition` must have the instance's version. Throws ConfigError `INVALID_OPTION` for an
 * invalid argument.
 *
 * @internal
 * @example
 * const event = { kind: 'start', ref, body: JSON.stringify(order) } as const;
 * const { instance, commands } = decide(placeOrder, undefined, event, Date.now()); // commands: do credit
 */
export function decide(
  definition: SagaDefinition,
  found: Instance | undefined,
  event: SagaEvent,
  nowMs: number,
): Decision {
  checkArguments(definition, found, event);
  if (event.kind === 'start') return started(definition, found, event, nowMs);
  if (found === undefined) return nothing('unknown');
  const repeated = found.history.find(({ id, answer }) => answer !== undefined && id === event.id);
  if (repeated !== undefined) return nothing(repeated.answer as SagaAnswer);
  if (isStale(found, event, nowMs)) return nothing('stale');
  return applied(definition, found, event, nowMs);
}

function checkArguments(definition: unknown, found: unknown, event: unknown): void {
  isObject('definition', definition);
  const isList = listOf(() => undefined);
  isList('definition.plan', propertyOf(definition, 'plan'));
  if (found !== undefined) {
    isObject('instance', found);
    isList('instance.history', propertyOf(found, 'history'));
  }
  isObject('event', event);
}

const nothing = (answer: SagaAnswer): Decision => ({ answer, commands: [] });

/**
 * After this time, a start with the same data cannot be a redelivery. Pub/Sub keeps a message for at most 31 days
 * (https://cloud.google.com/pubsub/quotas#resource_limits), and one day is a margin for clocks.
 */
const REDELIVERY_MS = 32 * 86_400_000;

function startedAgain(found: Instance, body: string, nowMs: number): Decision {
  const isReused = isEnded(found) && nowMs - found.atMs > REDELIVERY_MS;
  return nothing(found.startHash === hashOf(body) && !isReused ? 'stale' : 'conflict');
}

function started(
  definition: SagaDefinition,
  found: Instance | undefined,
  event: Extract<SagaEvent, { kind: 'start' }>,
  nowMs: number,
): Decision {
  const { ref, body } = event;
  if (found !== undefined) return startedAgain(found, body, nowMs);
  const { plan, version, deadlineMs } = definition;
  // What the starting transaction has done is done, whichever group it is in.
  const begun = plan.filter(({ kind }) => kind === 'begun').map(({ name }) => name);
  const fresh: Instance = {
    ref,
    version,
    startHash: hashOf(body),
    state: 'running',
    plan,
    steps: Object.fromEntries(begun.map((name) => [name, { status: 'done', attempt: 0 }])),
    data: body,
    ...(deadlineMs !== undefined && { deadlineAtMs: nowMs + deadlineMs }),
    arm: 0,
    history: [],
    startedAtMs: nowMs,
    atMs: nowMs,
  };
  return applied(definition, fresh, event, nowMs);
}

function isStale(found: Instance, event: SagaEvent, nowMs: number): boolean {
  if (isEnded(found)) return true;
  if (event.kind === 'tick') return event.arm !== found.arm;
  if (event.kind === 'sweep') return found.wakeAtMs === undefined || found.wakeAtMs + SWEEP_GRACE_MS > nowMs;
  // A reply to any attempt counts, as long as the step is waiting for this action.
  return event.kind === 'reply' && !isAwaited(found, event);
}

function isAwaited({ state, steps }: Instance, { step, action }: { step: string; action: Action }): boolean {
  const open = openAction(stepOf(steps, step));
  // While the pivot is being withdrawn, a late reply to its `do` also gives the outcome.
  const isSame = open === action || (open === 'withdraw' && action === 'do');
  return isSame && (state === 'compensating') === (action === 'undo');
}

function applied(definition: SagaDefinition, found: Instance, event: SagaEvent, nowMs: number): Decision {
  const draft = draftOf(definition, found, nowMs, event.kind === 'cancel' || event.kind === 'settle');
  try {
    const answer = apply(draft, found, event);
    advance(draft);
    const next = withTimer(remembered(merged(found, draft), event, answer, nowMs), event.kind, nowMs);
    // Neither a cancel nor compensation adds data, so both work at any size.
    const isForward = event.kind !== 'cancel' && (draft.state === 'running' || draft.state === 'completed');
    if (isForward)
      checkState(next.instance, event.kind === 'settle' ? MAX_SETTLED_STATE_BYTES : MAX_STATE_BYTES);
    return { answer, commands: draft.commands, ...next, instance: fitInstance(next.instance) };
  } catch (error) {
    const failed = remembered({ ...withFailure(found, event, error), atMs: nowMs }, event, 'failed', nowMs);
    const next = withTimer(failed, event.kind, nowMs);
    return { answer: 'failed', commands: [], ...next, instance: fitInstance(next.instance) };
  }
}

/**
 * Decides an event in a process that lacks the instance's definition. Returns undefined if the event must wait for
 * another process. The sweep's tick must not wait for long, because every sweep sends a new one: it parks the instance with `problem`
 * and postpones the next sweep tick. The instance's own timer stays valid.
 */
export function decideWithoutDefinition(
  found: Instance,
  event: SagaEvent,
  nowMs: number,
  problem: Error,
): Decision | undefined {
  if (event.kind === 'start') return startedAgain(found, event.body, nowMs);
  if (isStale(found, event, nowMs)) return nothing('stale');
  if (event.kind !== 'sweep') return undefined;
  const parked = withFailure(found, event, problem);
  const instance = fitInstance({ ...parked, wakeAtMs: nextDueMs(parked, nowMs), atMs: nowMs });
  return { answer: 'failed', commands: [], instance };
}

/**
 * A failure while applying a reply is stored on its step, where it stays until a reply succeeds. The instance's
 * `failure` would already be cleared by the next tick.
 */
function withFailure(found: Instance, event: SagaEvent, error: unknown): Instance {
  const text = cutText(textOf(error), MAX_TEXT_BYTES);
  if (event.kind !== 'reply') return { ...found, failure: { text, times: (found.failure?.times ?? 0) + 1 } };
  return {
    ...found,
    steps: { ...found.steps, [event.step]: { ...stepOf(found.steps, event.step), problem: text } },
  };
}

/** Merges the draft into the instance and clears any earlier failure. */
function merged({ failure: _failed, reason: _reason, ...rest }: Instance, draft: Draft): Instance {
  const { state, steps, data, reason, nowMs } = draft;
  const isLate =
    rest.deadlineAtMs !== undefined && rest.deadlineAtMs <= nowMs && state === 'running' && isDecided(draft);
  return {
    ...rest,
    state,
    steps,
    data,
    ...(reason !== undefined && { reason }),
    ...(isLate && { late: true }),
    atMs: nowMs,
  };
}

function apply(draft: Draft, found: Instance, event: SagaEvent): SagaAnswer {
  switch (event.kind) {
    case 'start':
      return 'started';
    case 'reply':
      replied(draft, event);
      return 'moved';
    case 'tick':
    case 'sweep':
      expire(draft, found);
      return 'moved';
    case 'cancel':
      return cancel(draft);
    case 'retry':
      return retryNow(draft);
    case 'settle':
      return settle(draft, found, event);
  }
}

function replied(draft: Draft, event: Extract<SagaEvent, { kind: 'reply' }>): void {
  const { step, action, outcome, reply, code = '' } = event;
  const plan = draft.plan.find(({ name }) => name === step);
  if (plan === undefined) return;
  const why = `${step}: ${outcome}${code === '' ? '' : ` ${code}`}`;
  if (action === 'undo') {
    if (outcome === 'undone') closeStep(draft, step, 'undone');
    else noteProblem(draft, step, outcome === 'missing' ? 'RECORD_MISSING' : `UNDO_REFUSED ${code}`.trim());
  } else if (outcome === 'done') stepSucceeded(draft, plan, reply);
  // A retriable step must eventually succeed, so it is parked and retried.
  else if (plan.kind === 'retriable') noteProblem(draft, step, `REFUSED ${code}`.trim());
  else stepRefused(draft, plan, why);
}

/** Handles a tick: checks the deadline first, and then each step's reply timeout. */
function expire(draft: Draft, found: Instance): void {
  const { nowMs } = draft;
  const { deadlineAtMs = Infinity } = found;
  if (draft.state === 'running' && deadlineAtMs <= nowMs) abort(draft, 'DEADLINE');
  for (const plan of draft.plan) {
    const step = stepOf(draft.steps, plan.name);
    // A command that this same event sent is not due yet.
    if (openAction(step) === undefined || step.sentAtMs === 'commit' || dueMs(step, nowMs) > nowMs) continue;
    // A parked step has not simply timed out, so its attempts are not limited.
    const isLimited = step.status === 'doing' && plan.kind !== 'retriable' && step.problem === undefined;
    if (isLimited && step.attempt >= plan.attempts) abort(draft, `${plan.name}: TIMED_OUT`);
    else resend(draft, plan);
  }
}

function remembered(instance: Instance, event: SagaEvent, answer: SagaAnswer, atMs: number): Instance {
  const isOperators = event.kind === 'cancel' || event.kind === 'retry' || event.kind === 'settle';
  const entry = {
    atMs,
    event: answer === 'failed' ? `${named(event)} (failed)` : named(event),
    ...(event.id !== undefined && { id: event.id }),
    ...(isOperators && { answer }),
  };
  return { ...instance, history: [...instance.history, entry].slice(-HISTORY) };
}

function named(event: SagaEvent): string {
  if (event.kind === 'reply') return `${event.step} ${event.action} ${event.outcome}`;
  if (event.kind === 'settle') return `settle ${event.step} ${event.outcome}: ${event.reason}`;
  return event.kind === 'tick' ? `tick ${event.arm}` : event.kind;
}
