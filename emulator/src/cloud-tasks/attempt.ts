/**
 * Sends one attempt of a task and records its outcome in the task's counters. The queue handles dispatch order, retries
 * and task removal.
 */
import type { Outgoing } from '../faults/outgoing.ts';
import type { Identity } from '../identity.ts';
import { attemptHeaders, type Headers } from './headers.ts';
import type { HttpSender } from './http-sender.ts';
import { lastSegment } from './names.ts';
import { withToken } from './oidc.ts';
import { countsAsExecution, previousOf, statusOf, type Outcome } from './outcome.ts';
import type { AppEngineTarget, Target } from './target.ts';
import type { AttemptRecord, Task } from './task.ts';

/** Returns the base URL of the App Engine service for this routing, or undefined if there is none. */
export type AppEngineLocator = (
  routing: Readonly<{ service?: string; version?: string; instance?: string }>,
) => string | undefined;

export type AttemptPorts = Readonly<{
  sender: HttpSender;
  /** Sends requests through the fault plan. */
  requests?: Outgoing<Outcome>;
  appEngine: AppEngineLocator | undefined;
  /** Signs OIDC tokens for tasks that request one. */
  identity: Identity | undefined;
  /** The attempts in flight, including those of deleted queues and tasks. */
  onWire: Set<AttemptRecord>;
}>;

/** Counts the dispatch and sends it. `done` is called asynchronously, or never if the sender closes first. */
export function startAttempt(
  ports: AttemptPorts,
  task: Task,
  queueName: string,
  now: number,
  done: (outcome: Outcome, record: AttemptRecord) => void,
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
  const settled = (outcome: Outcome): void => {
    ports.onWire.delete(record);
    done(outcome, record);
  };
  const url = locate(task.target, ports.appEngine);
  if (typeof url !== 'string') {
    queueMicrotask(() => settled({ kind: 'unreachable', error: url.error }));
    return;
  }
  const { method, body } = task.target;
  const all = { ...ownHeaders(task.target, ports.identity), ...headers };
  const request = { url, method, body, headers: all, deadlineMs: task.deadlineMs };
  const send = (answered: (outcome: Outcome) => void) => {
    ports.sender.send(request, answered);
    // There is nothing to cancel, because only closing the sender aborts a request in flight.
    return () => {};
  };
  if (ports.requests === undefined) send(settled);
  else ports.requests.send(queueName, send, settled);
}

function ownHeaders(target: Target, identity: Identity | undefined): Headers {
  if (target.kind !== 'http' || target.oidc === undefined || identity === undefined) return target.headers;
  return withToken(target.headers, target.oidc, target.url, identity);
}

function locate(target: Target, appEngine: AppEngineLocator | undefined): string | { error: string } {
  if (target.kind === 'http') return target.url;
  const named = JSON.stringify(target.routing);
  try {
    const base = appEngine?.(givenRouting(target));
    // The URL is concatenated, because resolving a URI such as //host/path against the base would change the host.
    if (base !== undefined) return `${base.replace(/\/+$/, '')}${target.relativeUri}`;
    return { error: `no App Engine service runs for the routing ${named}` };
  } catch (error) {
    return { error: `the App Engine service for the routing ${named} was not found: ${String(error)}` };
  }
}

function givenRouting({ routing }: AppEngineTarget): {
  service?: string;
  version?: string;
  instance?: string;
} {
  return Object.fromEntries(Object.entries(routing).filter(([, value]) => value !== ''));
}

/** Updates the task's counters and the attempt record with the outcome. */
export function recordOutcome(task: Task, record: AttemptRecord, outcome: Outcome, now: number): void {
  const { kind } = task.target;
  task.inFlight -= 1;
  if (outcome.kind === 'response') task.responses += 1;
  if (countsAsExecution(kind, outcome)) task.executions += 1;
  task.previous = previousOf(kind, outcome);
  record.responseMs = now;
  record.status = statusOf(outcome);
}
