/**
 * The push consumer of a subscription, which sends one HTTP request per delivery. A success status within the ack
 * deadline is an ack. Anything else, including a broken connection, is a nack. A request that exceeds the deadline is
 * aborted. At most one message per ordering key is in flight.
 *
 * Each failed message has its own backoff. Repeated failures also reduce the concurrency, down to one request per
 * interval, so that a large backlog does not flood an endpoint that is down.
 */
import { type Agent, request as httpRequest } from 'node:http';
import { request as httpsRequest } from 'node:https';
import type { Cancel, Clock } from '../../time/clock.ts';
import type { Faults } from '../../faults/faults.ts';
import { type Abort, createOutgoingFaults } from '../../faults/outgoing.ts';
import type { Identity } from '../../identity.ts';
import { checkRemoteTarget } from '../../edge/loopback.ts';
import { sendingAgents } from '../../edge/sending-agents.ts';
import type { Delivery } from '../delivery/delivery-operations.ts';
import type { Consumer, Lease } from '../delivery/lease.ts';
import { createPushBackoff } from './push-backoff.ts';
import type { PushHolds } from './push-holds.ts';
import { pushRequest, type PushRequest } from './push-request.ts';
import { pushToken } from './push-token.ts';
import type { PushConfig, Subscription } from '../wire.ts';

export type Push = Readonly<{
  /** Counts the requests that are waiting for a response. */
  inFlight(): number;
  /** Stops sending new requests. The responses to requests in flight still ack or nack their messages. */
  stop(): void;
  /** Like `stop`, but also aborts the requests in flight without acking or nacking their messages. */
  abort(): void;
}>;

/** The HTTP statuses that acknowledge a push: https://cloud.google.com/pubsub/docs/push#receive_push */
const SUCCESS_STATUSES = new Set([102, 200, 201, 202, 204]);
const MAX_IN_FLIGHT = 256;
/**
 * The number of consecutive failures after which an endpoint counts as down, and the retry interval while it is down.
 */
const FAILURES_UNTIL_DOWN = 20;
const DOWN_RETRY_INTERVAL_MS = 100;

/** The same for every subscription of a server. */
export type PushSettings = Readonly<{
  log: (line: string) => void;
  /** Signs the tokens of authenticated pushes. */
  identity: Identity | undefined;
  faults: Faults | undefined;
  /** Whether the endpoint may be on another machine. */
  remoteTargets: boolean;
  /** If true, one failed push pauses all pushes of the subscription for a while. */
  pushBackoff: boolean;
  pushHolds: PushHolds | undefined;
}>;

export type PushPorts = PushSettings &
  Readonly<{
    clock: Clock;
    delivery: Delivery;
    /** Called for each push that was acknowledged. */
    pushed: () => void;
    /** If true, failures never slow the pushes, because a test must not wait in real time. */
    keepsFullRate?: boolean;
  }>;

export function startPush(ports: PushPorts, subscription: () => Subscription, config: PushConfig): Push {
  const { clock, delivery, pushed, log, identity, faults, remoteTargets, pushHolds } = ports;
  const authHeaders = pushToken(clock, config, identity);
  const url = new URL(config.pushEndpoint);
  const targetError = remoteTargets ? undefined : checkRemoteTarget(url);
  const agent = sendingAgents(remoteTargets)[url.protocol === 'https:' ? 'https:' : 'http:'];
  const inFlightRequests = new Map<Lease, Abort>();
  const faultInjector = createOutgoingFaults<PushResult>({
    faults,
    clock,
    service: 'pubsub',
    method: 'push',
    answered: (status) => ({ success: SUCCESS_STATUSES.has(status), why: `status ${status}` }),
    broken: (reason) => ({ success: false, why: reason }),
    duplicateTimeoutMs: () => subscription().ackDeadlineSeconds * 1000,
  });
  const backoff = ports.pushBackoff ? createPushBackoff(clock, () => delivery.dispatch()) : undefined;
  let concurrencyLimit = MAX_IN_FLIGHT;
  let failuresInARow = 0;
  let cancelOutageRetryTimer: Cancel | undefined;
  let isStopped = false;

  const recordSuccess = (): void => {
    pushed();
    failuresInARow = 0;
    concurrencyLimit = Math.min(concurrencyLimit + 8, MAX_IN_FLIGHT);
    cancelOutageRetryTimer?.();
    cancelOutageRetryTimer = undefined;
  };
  const recordFailure = (lease: Lease, reason: string): void => {
    log(`push of ${lease.entry.message.messageId} to ${config.pushEndpoint} failed: ${reason}`);
    if (ports.keepsFullRate) return;
    failuresInARow += 1;
    if (!isStopped) backoff?.recordNack();
    concurrencyLimit = Math.max(1, Math.floor(concurrencyLimit * 0.75));
    if (failuresInARow < FAILURES_UNTIL_DOWN || isStopped) return;
    cancelOutageRetryTimer ??= clock.after(DOWN_RETRY_INTERVAL_MS, () => {
      cancelOutageRetryTimer = undefined;
      delivery.dispatch();
    });
  };
  const pushMessage = (lease: Lease): void => {
    const settlePush = ({ success, why }: PushResult): void => {
      if (!inFlightRequests.has(lease)) return;
      // Removes the request before the ack or nack, because either one immediately starts the next delivery.
      inFlightRequests.delete(lease);
      if (success) recordSuccess();
      else recordFailure(lease, why);
      if (success) delivery.acknowledge([lease.ackId]);
      else delivery.modifyAckDeadlines(new Map([[lease.ackId, 0]]));
      destroyAgentIfDrained();
    };
    const { body, headers, left } = pushRequest(lease, config, subscription().name);
    const { message, failures } = lease.entry;
    if (failures === 0) for (const omission of left) log(`push of ${message.messageId}: ${omission}`);
    // Add the token last, so that no message attribute can replace it.
    const request = { body, headers: { ...headers, ...authHeaders() } };
    const abortRequest = faultInjector.send(
      subscription().name,
      (done) =>
        targetError === undefined ? post(url, agent, request, done) : failWithoutSending(targetError, done),
      settlePush,
    );
    inFlightRequests.set(lease, abortRequest);
  };
  const destroyAgentIfDrained = (): void => {
    if (isStopped && inFlightRequests.size === 0) agent.destroy();
  };

  const consumer: Consumer = {
    kind: 'push',
    ackDeadlineSeconds: () => subscription().ackDeadlineSeconds,
    room: () =>
      cancelOutageRetryTimer === undefined &&
      backoff?.isPaused() !== true &&
      pushHolds?.isHeld(config.pushEndpoint) !== true &&
      inFlightRequests.size < concurrencyLimit
        ? {
            messages: concurrencyLimit - inFlightRequests.size,
            bytes: Infinity,
            oversize: true,
            oneOfAKey: true,
            turn: Infinity,
          }
        : undefined,
    deliver: (leases) => leases.forEach(pushMessage),
    released(lease, end) {
      const abort = inFlightRequests.get(lease);
      if (abort === undefined) return;
      inFlightRequests.delete(lease);
      abort();
      if (end === 'failed') recordFailure(lease, `no answer within ${subscription().ackDeadlineSeconds} s`);
      destroyAgentIfDrained();
    },
  };
  const unregister = pushHolds?.register({
    origin: url.origin,
    inFlight: () => inFlightRequests.size,
    resume: () => delivery.dispatch(),
  });
  const stop = (): void => {
    isStopped = true;
    unregister?.();
    backoff?.cancel();
    cancelOutageRetryTimer?.();
    cancelOutageRetryTimer = undefined;
    delivery.leave(consumer);
    destroyAgentIfDrained();
  };
  // Register the consumer last, because `join` starts delivering messages immediately.
  delivery.join(consumer);
  return {
    inFlight: () => inFlightRequests.size + faultInjector.beyond(),
    stop,
    abort() {
      stop();
      const abortCallbacks = [...inFlightRequests.values()];
      inFlightRequests.clear();
      for (const abort of abortCallbacks) abort();
      faultInjector.close();
      agent.destroy();
    },
  };
}

type PushResult = Readonly<{ success: boolean; why: string }>;

/**
 * Reports a failed push without sending a request. It calls `settle` asynchronously, because `createOutgoingFaults`
 * requires that.
 */
function failWithoutSending(reason: string, settle: (result: PushResult) => void): Abort {
  queueMicrotask(() => settle({ success: false, why: reason }));
  return () => undefined;
}

/** Calls `settle` at least once, whatever happens to the request. */
function post(
  url: URL,
  agent: Agent,
  { body, headers }: Pick<PushRequest, 'body' | 'headers'>,
  settle: (result: PushResult) => void,
): Abort {
  const sendRequest = url.protocol === 'https:' ? httpsRequest : httpRequest;
  const request = sendRequest(url, { method: 'POST', agent, headers });
  // 102 Processing arrives as an informational response. The service counts it as an ack.
  request.on('information', ({ statusCode }) => {
    if (SUCCESS_STATUSES.has(statusCode)) settle({ success: true, why: '' });
  });
  request.on('response', (response) => {
    const { statusCode = 0 } = response;
    response.on('end', () =>
      settle({ success: SUCCESS_STATUSES.has(statusCode), why: `status ${statusCode}` }),
    );
    response.on('error', (error) => settle({ success: false, why: error.message }));
    response.on('close', () => settle({ success: false, why: 'the answer broke off' }));
    response.resume();
  });
  request.on('error', (error) => settle({ success: false, why: error.message }));
  request.end(body);
  return () => void request.destroy();
}
