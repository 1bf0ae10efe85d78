/**
 * Builds a task from a request with all defaults applied, and converts it to response messages. The functions are pure,
 * and the caller supplies the ID.
 */

import type { HeapItem } from '../collections/heap.ts';
import {
  parseDurationMs,
  parseTimestamp,
  durationOfMs,
  timestampOfMicros,
  timestampOfMs,
  type TaskMessage,
} from './messages.ts';
import { lastSegment, projectOf } from './names.ts';
import { invalidDeadlineError, scheduleTooFarError } from './error-messages.ts';
import { parseTarget, type AppEngineTarget, type Target, type TargetRules } from './target.ts';

export type AttemptRecord = {
  readonly scheduleMicros: number;
  readonly dispatchMs: number;
  responseMs?: number;
  status?: Readonly<{ code: number; message: string }>;
};

export type Task = HeapItem & {
  readonly name: string;
  readonly id: string;
  target: Target;
  readonly createdMs: number;
  readonly deadlineMs: number;
  /** Whether the caller specified the deadline. */
  readonly deadlineGiven: boolean;
  /** The schedule time that clients and targets see, truncated to microseconds. */
  scheduleMicros: number;
  /**
   * Attempt counters. `dispatches` counts all attempts, and `responses` counts attempts that got a response.
   * `executions` is the value of the ExecutionCount header.
   */
  dispatches: number;
  responses: number;
  executions: number;
  inFlight: number;
  first?: AttemptRecord;
  last?: AttemptRecord;
  previous?: Readonly<{ response: number; reason: string }>;
};

const HOUR_MS = 3_600_000;
/** "After a task is 31 days old, the task will be deleted" (API reference, CreateQueue). */
export const TASK_TTL_MS = 31 * 24 * HOUR_MS;
/** "Schedule time must be no more than 720h in the future" (the service's own message). */
const MAX_SCHEDULE_AHEAD_MS = 720 * HOUR_MS;
/**
 * The default dispatch deadline and its allowed range (API reference, Task.dispatch_deadline). The App Engine values
 * assume automatic scaling.
 */
const DEFAULT_DEADLINE_MS = 600_000;
const MIN_DEADLINE_MS = 15_000;
const MAX_DEADLINE_MS = { http: 1_800_000, appEngine: 24 * HOUR_MS + 15_000 } as const;

/** Throws INVALID_ARGUMENT or UNIMPLEMENTED (see target.ts). The caller must have validated the name. */
export function createTask(
  message: TaskMessage,
  name: string,
  sequence: number,
  now: number,
  rules: TargetRules,
): Task {
  const target = parseTarget(message, rules);
  return {
    name,
    id: lastSegment(name),
    target,
    createdMs: now,
    ...parseDeadline(message, target.kind),
    ...parseSchedule(message, now),
    sequence,
    place: -1,
    dispatches: 0,
    responses: 0,
    executions: 0,
    inFlight: 0,
  };
}

/** Rounds the due time up to a whole millisecond, so that a task is never even slightly early. */
function parseSchedule(message: TaskMessage, now: number): { scheduleMicros: number; dueMs: number } {
  const immediateSchedule = { scheduleMicros: Math.floor(now * 1000), dueMs: now };
  if (message.scheduleTime == null) return immediateSchedule;
  const { seconds, nanos } = parseTimestamp(message.scheduleTime, 'Task.scheduleTime');
  const dueMs = seconds * 1000 + Math.ceil(nanos / 1e6);
  if (dueMs <= now) return immediateSchedule;
  if (dueMs > now + MAX_SCHEDULE_AHEAD_MS) throw scheduleTooFarError(dueMs);
  return { scheduleMicros: seconds * 1e6 + Math.floor(nanos / 1000), dueMs };
}

function parseDeadline(
  message: TaskMessage,
  kind: Target['kind'],
): { deadlineMs: number; deadlineGiven: boolean } {
  const defaultDeadline = { deadlineMs: DEFAULT_DEADLINE_MS, deadlineGiven: false };
  if (message.dispatchDeadline == null) return defaultDeadline;
  const deadlineMs = Math.floor(parseDurationMs(message.dispatchDeadline, 'Task.dispatchDeadline'));
  if (deadlineMs === 0 && kind === 'appEngine') return defaultDeadline;
  if (deadlineMs >= MIN_DEADLINE_MS && deadlineMs <= MAX_DEADLINE_MS[kind]) {
    return { deadlineMs, deadlineGiven: true };
  }
  throw invalidDeadlineError(kind);
}

/** Returns a copy that later attempts do not modify. */
export function copyTask(task: Task): Task {
  const copy = { ...task };
  if (task.first) copy.first = { ...task.first };
  if (task.last) copy.last = { ...task.last };
  return copy;
}

/** Returns the time at which the task expires. */
export const expiryMsOf = ({ createdMs }: Task): number => createdMs + TASK_TTL_MS;

/** Yields the expired tasks. `tasks` must be in creation order. */
export function* expiredTasks(tasks: Iterable<Task>, now: number): Generator<Task> {
  for (const task of tasks) {
    if (now < expiryMsOf(task)) return;
    yield task;
  }
}

/**
 * Converts a task to the message that the service returns. The BASIC view omits the body (API reference, Task.View).
 */
export function taskToMessage(task: Task, view: 'BASIC' | 'FULL'): object {
  const body = view === 'FULL' ? { body: task.target.body } : {};
  return {
    ...targetToMessage(task.target, body, { ...routingOf(task.target), host: hostOf(task) }),
    name: task.name,
    scheduleTime: timestampOfMicros(task.scheduleMicros),
    // "create_time will be truncated to the nearest second" (API reference).
    createTime: { seconds: String(Math.floor(task.createdMs / 1000)), nanos: 0 },
    dispatchDeadline: durationOfMs(task.deadlineMs),
    dispatchCount: task.dispatches,
    responseCount: task.responses,
    // "Only dispatch_time will be set" (API reference, Task.first_attempt).
    firstAttempt: task.first === undefined ? null : { dispatchTime: timestampOfMs(task.first.dispatchMs) },
    lastAttempt: task.last === undefined ? null : attemptToMessage(task.last),
    view,
  };
}

/**
 * Returns the fields of a task that count toward the real service's size limit, according to a published experiment.
 * The view and counters do not count. An App Engine task's deadline counts only if the caller set one, and only the
 * host of its routing counts.
 */
export function taskAsStored(task: Task): object {
  const { target } = task;
  const includesDeadline = target.kind === 'http' || task.deadlineGiven;
  return {
    ...targetToMessage(target, target.body.length > 0 ? { body: target.body } : {}, { host: hostOf(task) }),
    name: task.name,
    scheduleTime: timestampOfMicros(task.scheduleMicros),
    createTime: timestampOfMs(task.createdMs),
    ...(includesDeadline
      ? { dispatchDeadline: { seconds: String(Math.floor(task.deadlineMs / 1000)) } }
      : {}),
  };
}

function targetToMessage(target: Target, body: { body?: Buffer }, appEngineRouting: object): object {
  const commonFields = { httpMethod: target.method, headers: target.headers, ...body };
  const oidc = target.kind === 'http' && target.oidc !== undefined ? { oidcToken: target.oidc } : {};
  return target.kind === 'http'
    ? { httpRequest: { ...commonFields, url: target.url, ...oidc } }
    : { appEngineHttpRequest: { ...commonFields, relativeUri: target.relativeUri, appEngineRouting } };
}

const routingOf = (target: Target): Partial<AppEngineTarget['routing']> =>
  target.kind === 'appEngine' ? target.routing : {};

/** "Constructed from the domain name of the app …, service, version and instance" (AppEngineRouting.host). */
function hostOf(task: Task): string {
  const { service = '', version = '', instance = '' } = routingOf(task.target);
  const parts = [instance, version, service, `${projectOf(task.name)}.appspot.com`];
  return parts.filter((part) => part !== '').join('.');
}

function attemptToMessage(attempt: AttemptRecord): object {
  return {
    scheduleTime: timestampOfMicros(attempt.scheduleMicros),
    dispatchTime: timestampOfMs(attempt.dispatchMs),
    responseTime: attempt.responseMs === undefined ? null : timestampOfMs(attempt.responseMs),
    responseStatus: attempt.status ?? null,
  };
}
