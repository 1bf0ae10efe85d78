/**
 * Sends one attempt of a task and records its outcome in the task's counters. The queue handles dispatch order, retries
 * and task removal.
 */
import type { OutgoingFaults } from '../faults/outgoing.ts';
import type { Identity } from '../identity.ts';
import { attemptHeaders, type Headers } from './headers.ts';
import type { HttpSender } from './http-sender.ts';
import { lastSegment } from './names.ts';
import { withToken } from './oidc.ts';
import { countsAsExecution, previousAttemptOf, statusOf, type AttemptOutcome } from './outcome.ts';
import type { AppEngineTarget, Target } from './target.ts';
import type { AttemptRecord, Task } from './task.ts';

/** Returns the base URL of the App Engine service for this routing, or undefined if there is none. */
export type AppEngineLocator = (
  routing: Readonly<{ service?: string; version?: string; instance?: string }>,
) => string | undefined;

export type AttemptPorts = Readonly<{
  sender: HttpSender;
  /** Applies the configured fault injection rules to outgoing requests. */
  requests?: OutgoingFaults<AttemptOutcome>;
  appEngine: AppEngineLocator | undefined;
  /** Signs OIDC tokens for tasks that request one. */
  identity: Identity | undefined;
  /** The attempts in flight, including those of deleted queues and tasks. */
  onWire: Set<AttemptRecord>;
}>;

/** Counts the dispatch and sends it. `onFinished` is called asynchronously, or never if the sender closes first. */
export function startAttempt(
  ports: AttemptPorts,
  task: Task,
  queueName: string,
  now: number,
  onFinished: (outcome: AttemptOutcome, record: AttemptRecord) => void,
): void {
  const record: AttemptRecord = { scheduleMicros: task.scheduleMicros, dispatchMs: now };
  const headers = attemptHeaders({
    kind: task.target.kind,
    queueId: lastSegment(queueName),
    taskId: task.id,
    retryCount: task.dispatches,
    executionCount: task.executions,
    scheduleMicros: task.scheduleMicros,
    previous: task.previous,
  });
  task.dispatches += 1;
  task.inFlight += 1;
  task.first ??= record;
  task.last = record;
  ports.onWire.add(record);
  const finishAttempt = (outcome: AttemptOutcome): void => {
    ports.onWire.delete(record);
    onFinished(outcome, record);
  };
  const url = resolveUrl(task.target, ports.appEngine);
  if (typeof url !== 'string') {
    queueMicrotask(() => finishAttempt({ kind: 'unreachable', error: url.error }));
    return;
  }
  const { method, body } = task.target;
  const allHeaders = { ...taskHeaders(task.target, ports.identity), ...headers };
  const request = { url, method, body, headers: allHeaders, deadlineMs: task.deadlineMs };
  const sendRequest = (onOutcome: (outcome: AttemptOutcome) => void) => {
    ports.sender.send(request, onOutcome);
    // The returned cancel function does nothing, because a request in flight can be aborted only by closing the sender.
    return () => {};
  };
  if (ports.requests === undefined) sendRequest(finishAttempt);
  else ports.requests.send(queueName, sendRequest, finishAttempt);
}

function taskHeaders(target: Target, identity: Identity | undefined): Headers {
  if (target.kind !== 'http' || target.oidc === undefined || identity === undefined) return target.headers;
  return withToken(target.headers, target.oidc, target.url, identity);
}

function resolveUrl(target: Target, appEngine: AppEngineLocator | undefined): string | { error: string } {
  if (target.kind === 'http') return target.url;
  const routingJson = JSON.stringify(target.routing);
  try {
    const baseUrl = appEngine?.(nonEmptyRouting(target));
    // The URL is concatenated, because resolving a URI such as //host/path against the base would change the host.
    if (baseUrl !== undefined) return `${baseUrl.replace(/\/+$/, '')}${target.relativeUri}`;
    return { error: `no App Engine service runs for the routing ${routingJson}` };
  } catch (error) {
    return { error: `the App Engine service for the routing ${routingJson} was not found: ${String(error)}` };
  }
}

function nonEmptyRouting({ routing }: AppEngineTarget): {
  service?: string;
  version?: string;
  instance?: string;
} {
  return Object.fromEntries(Object.entries(routing).filter(([, value]) => value !== ''));
}

/** Updates the task's counters and the attempt record with the outcome. */
export function recordOutcome(task: Task, record: AttemptRecord, outcome: AttemptOutcome, now: number): void {
  const { kind } = task.target;
  task.inFlight -= 1;
  if (outcome.kind === 'response') task.responses += 1;
  if (countsAsExecution(kind, outcome)) task.executions += 1;
  task.previous = previousAttemptOf(kind, outcome);
  record.responseMs = now;
  record.status = statusOf(outcome);
}
