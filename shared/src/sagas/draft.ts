/**
 * A mutable copy of an instance, used while one event is applied. It collects step changes and outgoing commands. If
 * the event fails partway, the draft is discarded.
 */
import { cutText } from '../dead-letter/cut-text.ts';
import { textOf } from '../core/errors.ts';
import { warnOfChange } from '../core/lenient-json.ts';
import { byteLength } from '../core/message.ts';
import type { SagaDefinition } from './definition.ts';
import {
  type Action,
  type Instance,
  openAction,
  stepOf,
  type StepPlan,
  type StepState,
  type StepStatus,
} from './instance.ts';
import { sagaJsonOf, valueOf } from './json.ts';
import type { Sending } from './messages.ts';
import { BODY_NOT_STORED, checkBytes, MAX_COMMAND_BYTES, MAX_COMMIT_BYTES, MAX_TEXT_BYTES } from './size.ts';

export type Draft = {
  readonly definition: SagaDefinition;
  readonly plan: Instance['plan'];
  /** The store's time of the transaction's read. */
  readonly nowMs: number;
  readonly steps: Record<string, StepState>;
  state: Instance['state'];
  data: string;
  reason?: string;
  readonly commands: Sending[];
  /** An operator is ending the saga. A `do` or `undo` function that throws parks its step instead of failing the event. */
  readonly isForced: boolean;
};

export function draftOf(
  definition: SagaDefinition,
  instance: Instance,
  nowMs: number,
  isForced: boolean,
): Draft {
  const { plan, steps, state, data, reason } = instance;
  const kept = { plan, state, data, ...(reason !== undefined && { reason }) };
  return { definition, nowMs, ...kept, steps: { ...steps }, commands: [], isForced };
}

export const statusOf = ({ steps }: Pick<Draft, 'steps'>, name: string): StepStatus =>
  stepOf(steps, name).status;

/** Groups in the order in which they run. */
export function groupsOf(plan: Instance['plan']): readonly (readonly StepPlan[])[] {
  const groups: StepPlan[][] = [];
  for (const step of plan) (groups[step.group] ??= []).push(step);
  return groups;
}

/** Calls one of a step's functions and lets its errors through. */
export function call(
  { definition, data }: Draft,
  name: string,
  what: 'do' | 'undo' | 'when' | 'replied',
  reply?: string,
): unknown {
  const run = definition.functions[name]?.[what];
  if (run === undefined)
    throw new Error(
      `Step ${name} has no "${what}" function in version ${definition.version}. Restore it, and use a new version for changed steps.`,
    );
  const answer: unknown = withIntegers(`the "${what}" function of step ${name}`, run, data, reply);
  if (answer instanceof Promise) {
    // An unhandled rejection would end the process, and the promise would be serialized as `{}`.
    answer.catch(() => undefined);
    throw new Error(`The "${what}" function of step ${name} returned a promise. It must be synchronous.`);
  }
  return answer;
}

/**
 * Arithmetic on a bigint throws a TypeError, so a function that calculates with a large integer, such as a time in
 * nanoseconds, is called again with numbers. That is safe because the function is pure.
 */
function withIntegers(
  which: string,
  run: (data: unknown, reply: unknown) => unknown,
  data: string,
  reply: string | undefined,
): unknown {
  let hasBigint = false;
  const toBigint = (digits: string): bigint => {
    hasBigint = true;
    return BigInt(digits);
  };
  try {
    return run(valueOf(data, toBigint), valueOf(reply, toBigint));
  } catch (error) {
    if (!hasBigint || !(error instanceof TypeError)) throw error;
    const answer = run(valueOf(data, Number), valueOf(reply, Number));
    warnOfChange(
      `${which} failed on a bigint, so it received rounded numbers. Convert the bigint with Number()`,
    );
    return answer;
  }
}

const bodyOf = (draft: Draft, name: string, action: Action): string =>
  action === 'withdraw'
    ? ''
    : sagaJsonOf(`${action} of ${name}`, call(draft, name, action, stepOf(draft.steps, name).reply));

/**
 * Sends the first command of an action. The body is stored, so a resend is identical even if the saga's data changes.
 */
export function send(draft: Draft, plan: StepPlan, action: Action): void {
  const { name, timeoutMs } = plan;
  const { status, reply } = stepOf(draft.steps, name);
  const isKnown = status === 'done';
  const body = draft.isForced ? BODY_NOT_STORED : bodyOf(draft, name, action);
  const statusAfter = { do: 'doing', undo: 'undoing', withdraw: 'withdrawing' } as const;
  draft.steps[name] = {
    status: statusAfter[action],
    attempt: 1,
    body,
    sentAtMs: 'commit',
    waitMs: timeoutMs,
    ...(action === 'undo' && isKnown && { known: true }),
    ...(reply !== undefined && { reply }),
  };
  command(draft, plan, action);
}

/** The longest wait between two attempts, unless the step's own timeout is longer. */
const LONGEST_WAIT_MS = 600_000;
/** A step that cannot be aborted is parked after this many unanswered attempts. */
const QUIET_ATTEMPTS = 10;

/** Resends the step's unanswered command. */
export function resend(draft: Draft, plan: StepPlan): void {
  const { name, timeoutMs, kind } = plan;
  const step = stepOf(draft.steps, name);
  const action = openAction(step);
  if (action === undefined) return;
  const attempt = step.attempt + 1;
  const waitMs = Math.min((step.waitMs ?? timeoutMs) * 2, Math.max(LONGEST_WAIT_MS, timeoutMs));
  const isUnanswered = attempt > QUIET_ATTEMPTS && (action !== 'do' || kind === 'retriable');
  const { problem = isUnanswered ? 'UNANSWERED' : undefined } = step;
  draft.steps[name] = {
    ...step,
    attempt,
    waitMs,
    sentAtMs: 'commit',
    ...(problem !== undefined && { problem }),
  };
  command(draft, plan, action);
}

const NOT_SENT = 'NOT_SENT';

/** A command that cannot be sent parks its step. The step stays open, so an operator can cancel the saga or settle it. */
function command(draft: Draft, { name, topic, kind }: StepPlan, action: Action): void {
  const { problem, ...step } = stepOf(draft.steps, name);
  let { body = '' } = step;
  try {
    if (body === BODY_NOT_STORED) body = bodyOf(draft, name, action);
    checkRoom(draft, body);
  } catch (error) {
    noteProblem(draft, name, cutText(`${NOT_SENT} ${textOf(error)}`, MAX_TEXT_BYTES));
    return;
  }
  const remains = problem !== undefined && !problem.startsWith(NOT_SENT);
  draft.steps[name] = { ...step, body, ...(remains && { problem }) };
  draft.commands.push({
    step: name,
    topic,
    action,
    attempt: step.attempt,
    kind,
    isKnown: step.known === true,
    body,
  });
}

function checkRoom({ commands }: Draft, body: string): void {
  const used = commands.reduce((sum, other) => sum + byteLength(other.body), 0);
  checkBytes('The command', body, Math.min(MAX_COMMAND_BYTES, MAX_COMMIT_BYTES - used));
}

/** Gives the step a status in which it no longer waits for a reply. */
export function closeStep(draft: Draft, name: string, status: StepStatus, reply?: string): void {
  const { attempt, reply: before = reply } = stepOf(draft.steps, name);
  draft.steps[name] = { status, attempt, ...(before !== undefined && { reply: before }) };
}

export function noteProblem(draft: Draft, name: string, problem: string): void {
  draft.steps[name] = { ...stepOf(draft.steps, name), problem };
}
