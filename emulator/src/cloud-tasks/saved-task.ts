/**
 * The saved format of a task: Google's JSON Task with its body, plus these fields:
 *     executionCount    the value of the TaskExecutionCount header
 *     previousResponse  { response, reason } of the last finished attempt
 *     inFlight          the task was being dispatched, so it is due immediately
 * Headers that the service adds are omitted. Request size limits do not apply.
 */
import {
  checkAtLocation,
  bool,
  bytes,
  duration,
  omitEmptyFields,
  optional,
  type Reader,
  record,
  SavedError,
  strings,
  text,
  time,
  timeMs,
  integerBetween,
  writeDuration,
  formatEpochMicros,
  formatEpochMs,
} from '../json/saved-json.ts';
import { APP_ENGINE_USER_AGENT, type Headers } from './headers.ts';
import { durationOfMs, type Routing } from './messages.ts';
import type { Target, TargetRules } from './target.ts';
import { createTask, TASK_TTL_MS, type AttemptRecord, type Task } from './task.ts';

const optionalCount = optional(integerBetween(0, 2 ** 31 - 1), 0);
const optionalText = optional(text, '');

export const SAVED_ROUTING_SCHEMA = record({
  service: optionalText,
  version: optionalText,
  instance: optionalText,
});

const readTimeMicros: Reader<number> = (value, fieldPath) => {
  const { seconds, nanos } = time(value, fieldPath);
  return Number(seconds) * 1_000_000 + Math.floor(nanos / 1000);
};

const REQUEST_FIELDS = {
  httpMethod: optional(text, 'HTTP_METHOD_UNSPECIFIED'),
  headers: optional(strings, {}),
  body: optional(bytes, Buffer.alloc(0)),
};

const SAVED_ATTEMPT_SCHEMA = record({
  scheduleTime: readTimeMicros,
  dispatchTime: timeMs,
  responseTime: optional(timeMs, undefined),
  responseStatus: optional(record({ code: optionalCount, message: optionalText }), undefined),
});

export const SAVED_TASK_SCHEMA = record({
  name: text,
  httpRequest: optional(
    record({
      ...REQUEST_FIELDS,
      url: text,
      oidcToken: optional(record({ serviceAccountEmail: text, audience: optionalText }), null),
    }),
    null,
  ),
  appEngineHttpRequest: optional(
    record({
      ...REQUEST_FIELDS,
      relativeUri: optionalText,
      appEngineRouting: optional(SAVED_ROUTING_SCHEMA, null),
    }),
    null,
  ),
  scheduleTime: readTimeMicros,
  createTime: timeMs,
  dispatchDeadline: optional(duration, null),
  dispatchCount: optionalCount,
  responseCount: optionalCount,
  firstAttempt: optional(SAVED_ATTEMPT_SCHEMA, undefined),
  lastAttempt: optional(SAVED_ATTEMPT_SCHEMA, undefined),
  executionCount: optionalCount,
  previousResponse: optional(record({ response: optionalCount, reason: optionalText }), undefined),
  inFlight: optional(bool, false),
});

export function saveTask(task: Task): object {
  return omitEmptyFields({
    name: task.name,
    ...saveTarget(task.target),
    scheduleTime: formatEpochMicros(task.scheduleMicros),
    createTime: formatEpochMs(task.createdMs),
    dispatchDeadline: writeDuration(durationOfMs(task.deadlineMs)),
    dispatchCount: task.dispatches,
    responseCount: task.responses,
    firstAttempt: task.first && saveAttempt(task.first),
    lastAttempt: task.last && saveAttempt(task.last),
    executionCount: task.executions,
    previousResponse: task.previous && omitEmptyFields(task.previous),
    inFlight: task.inFlight > 0,
  });
}

function saveTarget(target: Target): object {
  const request = {
    httpMethod: target.method,
    headers: callerHeadersOf(target),
    body: target.body.toString('base64'),
  };
  return target.kind === 'http'
    ? { httpRequest: omitEmptyFields({ url: target.url, ...request, oidcToken: target.oidc }) }
    : {
        appEngineHttpRequest: omitEmptyFields({
          relativeUri: target.relativeUri,
          ...request,
          appEngineRouting: saveRouting(target.ownRouting),
        }),
      };
}

export const saveRouting = ({ service, version, instance }: Routing): object =>
  omitEmptyFields({ service, version, instance });

/** Recovers the caller's original headers by reversing `storedHeaders`. */
function callerHeadersOf({ kind, headers }: Target): Headers | undefined {
  const callerEntries = Object.entries(headers).flatMap(([name, value]) => {
    if (name === 'Content-Length') return [];
    if (name !== 'User-Agent') return [[name, value] as const];
    const callerUserAgent = kind === 'http' ? '' : value.slice(0, -APP_ENGINE_USER_AGENT.length).trimEnd();
    return callerUserAgent === '' ? [] : [[name, callerUserAgent] as const];
  });
  return callerEntries.length > 0 ? Object.fromEntries(callerEntries) : undefined;
}

const saveAttempt = ({ scheduleMicros, dispatchMs, responseMs, status }: AttemptRecord): object =>
  omitEmptyFields({
    scheduleTime: formatEpochMicros(scheduleMicros),
    dispatchTime: formatEpochMs(dispatchMs),
    responseTime: responseMs === undefined ? undefined : formatEpochMs(responseMs),
    responseStatus: status && omitEmptyFields(status),
  });

/** Throws a one-line error if this server cannot accept the task. */
export function restoreTask(
  savedTask: ReturnType<typeof SAVED_TASK_SCHEMA>,
  fieldPath: string,
  sequence: number,
  now: number,
  rules: TargetRules,
): Task {
  const { name, httpRequest, appEngineHttpRequest, dispatchDeadline, scheduleTime, createTime } = savedTask;
  if (httpRequest !== null && appEngineHttpRequest !== null) {
    throw new SavedError(
      `${fieldPath} has httpRequest and appEngineHttpRequest. Expected: only one of them.`,
    );
  }
  // The schedule time is set after `createTask` validates the task, because a saved retry may be due later than
  // `createTask` allows.
  const message = { name, httpRequest, appEngineHttpRequest, dispatchDeadline, scheduleTime: null };
  const task = checkAtLocation(fieldPath, () => createTask(message, name, sequence, createTime, rules));
  const dueMs = Math.min(Math.ceil(scheduleTime / 1000), createTime + TASK_TTL_MS);
  return Object.assign(task, {
    scheduleMicros: scheduleTime,
    dueMs: savedTask.inFlight ? Math.min(dueMs, now) : dueMs,
    dispatches: savedTask.dispatchCount,
    responses: savedTask.responseCount,
    executions: savedTask.executionCount,
    ...(savedTask.firstAttempt && { first: restoreAttempt(savedTask.firstAttempt) }),
    ...(savedTask.lastAttempt && { last: restoreAttempt(savedTask.lastAttempt) }),
    ...(savedTask.previousResponse && { previous: savedTask.previousResponse }),
  });
}

const restoreAttempt = (savedAttempt: ReturnType<typeof SAVED_ATTEMPT_SCHEMA>): AttemptRecord => ({
  scheduleMicros: savedAttempt.scheduleTime,
  dispatchMs: savedAttempt.dispatchTime,
  ...(savedAttempt.responseTime !== undefined && { responseMs: savedAttempt.responseTime }),
  ...(savedAttempt.responseStatus && { status: savedAttempt.responseStatus }),
});
