/**
 * Sends one HTTP request and calls back once with a response, a timeout or a connection failure. It never throws or
 * retries, and the callback is always asynchronous. If a reused connection is reset, the attempt counts as failed,
 * because the target may already have acted on the request.
 */
import { request as httpRequest, type ClientRequest } from 'node:http';
import { request as httpsRequest } from 'node:https';
import type { Clock } from '../time/clock.ts';
import { checkRemoteTarget } from '../edge/loopback.ts';
import { sendingAgents } from '../edge/sending-agents.ts';
import type { Headers } from './headers.ts';
import type { AttemptOutcome } from './outcome.ts';

type OutgoingRequest = Readonly<{
  url: string;
  method: string;
  headers: Headers;
  body: Buffer;
  /** The response must be complete within this many milliseconds. */
  deadlineMs: number;
}>;

export type HttpSender = Readonly<{
  send(outgoingRequest: OutgoingRequest, onOutcome: (outcome: AttemptOutcome) => void): void;
  /** Aborts requests in flight without calling their `onOutcome`, and closes idle connections. */
  close(): void;
}>;

/**
 * `clock` measures the deadlines (see `CloudTasksOptions.deadlineClock`). Only targets on this machine are reachable
 * unless `canReachRemoteHosts` is true.
 */
export function createHttpSender(clock: Clock, canReachRemoteHosts = false): HttpSender {
  const agents = sendingAgents(canReachRemoteHosts);
  const abortCallbacks = new Set<() => void>();

  const openRequest = ({ url, method, headers, body }: OutgoingRequest): ClientRequest => {
    const target = new URL(url);
    const blockReason = canReachRemoteHosts ? undefined : checkRemoteTarget(target);
    if (blockReason !== undefined) throw new Error(blockReason);
    const isHttps = target.protocol === 'https:';
    // Content-Length is always set if the method allows a body. Otherwise Node would choose the framing by method.
    const needsContentLength = body.length > 0 || method === 'POST' || method === 'PUT' || method === 'PATCH';
    const allHeaders = needsContentLength ? { ...headers, 'Content-Length': String(body.length) } : headers;
    const options = { method, headers: allHeaders, agent: isHttps ? agents['https:'] : agents['http:'] };
    return isHttps ? httpsRequest(target, options) : httpRequest(target, options);
  };

  return {
    send(outgoingRequest, onOutcome) {
      let request: ClientRequest;
      try {
        request = openRequest(outgoingRequest);
      } catch (error) {
        const outcome: AttemptOutcome = { kind: 'unreachable', error: messageOf(error) };
        queueMicrotask(() => onOutcome(outcome));
        return;
      }
      let isSettled = false;
      const settle = (outcome: AttemptOutcome | undefined): void => {
        if (isSettled) return;
        isSettled = true;
        cancelDeadline();
        abortCallbacks.delete(abort);
        if (outcome?.kind !== 'response') request.destroy();
        if (outcome !== undefined) onOutcome(outcome);
      };
      const abort = (): void => settle(undefined);
      const cancelDeadline = clock.after(outgoingRequest.deadlineMs, () => settle({ kind: 'timeout' }));
      abortCallbacks.add(abort);
      request.on('error', (error) => settle({ kind: 'unreachable', error: messageOf(error) }));
      request.once('close', () => settle({ kind: 'unreachable', error: 'the connection was closed' }));
      request.once('response', (response) => {
        response.on('error', (error) => settle({ kind: 'unreachable', error: messageOf(error) }));
        const { statusCode: status = 0, headers } = response;
        response.once('end', () => settle({ kind: 'response', status, retryAfter: headers['retry-after'] }));
        response.resume();
      });
      request.end(outgoingRequest.body);
    },
    close() {
      for (const abort of abortCallbacks) abort();
      agents['http:'].destroy();
      agents['https:'].destroy();
    },
  };
}

/**
 * Falls back to the error's code or name. If all addresses of a host refuse the connection, Node reports an
 * AggregateError without a message.
 */
function messageOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  return error.message || (error as NodeJS.ErrnoException).code || error.name;
}
