/** Converts a stored instance into the view that programs and operators read. */
import {
  hasLateSuccess,
  type HistoryEntry,
  type Instance,
  isEnded,
  lateSuccessEvent,
  problemsOf,
  type SagaState,
  type StepKind,
  type StepStatus,
  stepOf,
  UNANSWERED,
  wasSettledAs,
} from './instance.ts';
import { parsePrintableJson } from './json.ts';
import { decodeWithdrawals } from './withdrawal.ts';

/** One step of an instance, for an operator. */
export type SagaStepView = Readonly<{
  name: string;
  kind: StepKind;
  /** Steps in the same group run in parallel. */
  group: number;
  topic: string;
  /**
   * `idle` means not started, and `refused` means rejected or withdrawn. Steps with these statuses are never undone.
   */
  status: StepStatus;
  attempt: number;
  sentAt?: Date;
  reply?: unknown;
  /** Why the step is parked. */
  problem?: string;
}>;

/** One instance of a saga, for an operator. */
export type SagaView = Readonly<{
  saga: string;
  id: string;
  version: number;
  state: SagaState;
  isEnded: boolean;
  /** Whether the instance needs an operator's attention. It is still retried, and continues if a retry succeeds. */
  isParked: boolean;
  problems: readonly string[];
  /** Whether the deadline passed after the point of no return. */
  isLate: boolean;
  /** Why the saga was aborted. */
  reason?: string;
  data: unknown;
  steps: readonly SagaStepView[];
  startedAt: Date;
  changedAt: Date;
  deadlineAt?: Date;
  /** When the next timeout or deadline is due. */
  wakeAt?: Date;
  /** The last 100 events. */
  history: readonly HistoryEntry[];
}>;

/** Format version 2 processes store every step of a compensated saga as `undone`, including steps that had no effect. */
function statusOf({ steps, reason = '', history }: Instance, name: string): StepStatus {
  const step = stepOf(steps, name);
  const { status, attempt } = step;
  if (hasLateSuccess(step)) return 'done';
  if (status !== 'undone') return status;
  if (attempt === 0) return 'idle';
  if (history.some(({ event }) => event === lateSuccessEvent(name))) return status;
  return isAbortedByReply(reason, name) ? 'refused' : status;
}

const isAbortedByReply = (reason: string, step: string): boolean =>
  reason.startsWith(`${step}: `) && reason !== `${step}: TIMED_OUT`;

/** Explains a status that is easy to misread, for the command line and Desk. */
export function stepNote({ reason = '', history }: SagaView, step: SagaStepView): string | undefined {
  const { name, status } = step;
  if (hasLateSuccess(step)) return 'succeeded late';
  if (status === 'idle') return 'not started';
  if (status !== 'refused') return undefined;
  if (wasSettledAs(history, name, 'refused')) return 'settled as refused';
  return isAbortedByReply(reason, name) && reason !== `${name}: withdrawn` ? 'rejected' : 'withdrawn';
}

/** Explains each step that is parked only because its reply is overdue, for the command line and Desk. */
export const describeUnanswered = ({ steps }: SagaView): readonly string[] =>
  steps
    .filter(({ problem }) => problem === UNANSWERED)
    .map(
      ({ name }) =>
        `Step ${name} has not replied, and is still retried. The saga continues by itself after a reply. Check the participant's log and backlog.`,
    );

export function viewOf(storedInstance: Instance): SagaView {
  const instance = decodeWithdrawals(storedInstance);
  const { ref, version, state, late, reason, data, plan, steps, history } = instance;
  const { startedAtMs, atMs, deadlineAtMs, wakeAtMs } = instance;
  const problems = problemsOf(instance);
  return {
    saga: ref.saga,
    id: ref.id,
    version,
    state,
    isEnded: isEnded(instance),
    isParked: problems.length > 0,
    problems,
    isLate: late === true,
    ...(reason !== undefined && { reason }),
    data: parsePrintableJson(data),
    steps: plan.map(({ name, kind, group, topic }) => {
      const { attempt, sentAtMs, reply, problem } = stepOf(steps, name);
      return {
        name,
        kind,
        group,
        topic,
        status: statusOf(instance, name),
        attempt,
        ...(typeof sentAtMs === 'number' && { sentAt: new Date(sentAtMs) }),
        ...(reply !== undefined && reply !== '' && { reply: parsePrintableJson(reply) }),
        ...(problem !== undefined && { problem }),
      };
    }),
    startedAt: new Date(startedAtMs),
    changedAt: new Date(atMs),
    ...(deadlineAtMs !== undefined && { deadlineAt: new Date(deadlineAtMs) }),
    ...(wakeAtMs !== undefined && { wakeAt: new Date(wakeAtMs) }),
    history,
  };
}
