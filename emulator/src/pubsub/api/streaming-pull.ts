/**
 * Implements one StreamingPull call. It sends messages within the client's limits on outstanding messages and bytes,
 * and receives acks and deadline changes on the same stream.
 *
 * When the stream ends, its messages stay leased until their deadlines, because client libraries ack through unary
 * calls while they close. If the stream is cancelled, messages that were not sent yet return to the backlog.
 */
import type { ServerDuplexStream } from '@grpc/grpc-js';
import { invalidArgument } from '../../edge/status.ts';
import { assertDeadline, assertStreamDeadline } from './ack-deadline.ts';
import { assertAckIds } from '../delivery/ack-ids.ts';
import type { DropsAck } from './dropped-acks.ts';
import { acknowledgeInOrder, type RejectedAckIds } from './exactly-once.ts';
import { toReceivedMessage, type Consumer, type Lease } from '../delivery/lease.ts';
import { assertPullable, MAX_MESSAGES, MAX_RESPONSE_BYTES } from './pull.ts';
import type { Registry } from '../registry-operations.ts';
import { removeCall, type SubscriptionState } from '../subscription-state.ts';
import type { Confirmation, StreamingPullRequest, StreamingPullResponse, Subscription } from '../wire.ts';

export type StreamingPullCall = ServerDuplexStream<StreamingPullRequest, StreamingPullResponse>;

/**
 * The number of messages that one stream receives before the next stream is served, so that several clients share a
 * large backlog.
 */
const MESSAGES_PER_TURN = 100;

type PullStream = Readonly<{ next: (request: StreamingPullRequest) => void; leave: () => void }>;

export function streamingPull(registry: Registry, call: StreamingPullCall, dropsAck: DropsAck): void {
  let stream: PullStream | undefined;
  let hasEnded = false;
  const leaveSubscription = (): void => {
    hasEnded = true;
    stream?.leave();
  };
  const abort = (error: Error): void => {
    leaveSubscription();
    // @grpc/grpc-js sends the emitted error's status to the client.
    call.emit('error', error);
  };
  call.on('data', (request: StreamingPullRequest) => {
    if (hasEnded) return;
    try {
      if (stream === undefined) stream = openStream(registry, call, request, abort, dropsAck);
      else stream.next(request);
    } catch (error) {
      abort(error instanceof Error ? error : new Error(String(error)));
    }
  });
  call.on('end', () => {
    if (hasEnded) return;
    leaveSubscription();
    call.end();
  });
  call.on('cancelled', leaveSubscription);
  // A connection reset also causes an `error` event. Messages already sent on the stream are redelivered after their
  // ack deadlines.
  call.on('error', leaveSubscription);
}

function openStream(
  registry: Registry,
  call: StreamingPullCall,
  firstRequest: StreamingPullRequest,
  abort: (error: Error) => void,
  dropsAck: DropsAck,
): PullStream {
  const state = registry.subscription(firstRequest.subscription);
  assertPullable(state.config());
  assertStreamDeadline(firstRequest.streamAckDeadlineSeconds);
  let ackDeadlineSeconds = firstRequest.streamAckDeadlineSeconds;
  const maxMessages = parseLimit(firstRequest.maxOutstandingMessages);
  const maxBytes = parseLimit(firstRequest.maxOutstandingBytes);
  const respondsToKeepAlive = Number(firstRequest.protocolVersion) >= 1;
  let outstandingMessages = 0;
  let outstandingBytes = 0;
  let isCongested = false;
  const unsentBatches = new Set<readonly Lease[]>();

  const consumer: Consumer = {
    kind: 'stream',
    ackDeadlineSeconds: () => ackDeadlineSeconds,
    room: () =>
      isCongested ||
      outstandingMessages >= maxMessages ||
      (outstandingMessages > 0 && outstandingBytes >= maxBytes)
        ? undefined
        : {
            messages: Math.min(maxMessages - outstandingMessages, MAX_MESSAGES),
            bytes: Math.min(maxBytes - outstandingBytes, MAX_RESPONSE_BYTES),
            // A single message may exceed the response size limit if the stream has nothing outstanding, or if the
            // client's remaining byte limit is larger than a response.
            oversize: outstandingMessages === 0 || maxBytes - outstandingBytes > MAX_RESPONSE_BYTES,
            oneOfAKey: false,
            turn: MESSAGES_PER_TURN,
          },
    deliver(leases) {
      for (const { entry } of leases) {
        outstandingMessages += 1;
        outstandingBytes += entry.bytes;
      }
      // Send the subscription's properties with every batch. They can change while the stream is open, and clients use
      // the last values that they received.
      const subscriptionProperties = subscriptionPropertiesOf(state.config());
      unsentBatches.add(leases);
      isCongested = !call.write(
        { receivedMessages: leases.map(toReceivedMessage), subscriptionProperties },
        () => unsentBatches.delete(leases),
      );
    },
    released({ entry }) {
      outstandingMessages -= 1;
      outstandingBytes -= entry.bytes;
    },
  };
  call.on('drain', () => {
    isCongested = false;
    state.delivery.dispatch();
  });
  // Return unsent messages to the backlog. They go to another consumer, because an earlier `cancelled` listener has
  // already removed this one.
  call.once('cancelled', () => state.delivery.takeBack([...unsentBatches].flat()));
  const sendConfirmation = (response: StreamingPullResponse): void => {
    call.write(response);
  };
  call.write({ subscriptionProperties: subscriptionPropertiesOf(state.config()) });
  // Apply the first request's acks before registering the stream as open, because an invalid ack ID throws and ends the
  // call.
  applyAcksAndDeadlines(state, firstRequest, sendConfirmation, dropsAck);
  state.open.set(consumer, abort);
  state.delivery.join(consumer);
  return {
    next(request: StreamingPullRequest): void {
      if (request.subscription !== '' && request.subscription !== firstRequest.subscription) {
        throw invalidArgument('subscription must be set in the first request of a stream only');
      }
      for (const field of ['maxOutstandingMessages', 'maxOutstandingBytes', 'protocolVersion'] as const) {
        if (Number(request[field]) !== 0)
          throw invalidArgument(`${field} can only be set in the first request of a stream`);
      }
      if (request.streamAckDeadlineSeconds !== 0) {
        assertStreamDeadline(request.streamAckDeadlineSeconds);
        ackDeadlineSeconds = request.streamAckDeadlineSeconds;
      }
      applyAcksAndDeadlines(state, request, sendConfirmation, dropsAck);
      // Clients with protocol version 1 treat a stream as dead if it does not respond to their keep-alive requests.
      if (respondsToKeepAlive) call.write({});
    },
    leave(): void {
      removeCall(state, consumer);
    },
  };
}

const subscriptionPropertiesOf = (
  config: Subscription,
): Required<StreamingPullResponse>['subscriptionProperties'] => ({
  exactlyOnceDeliveryEnabled: config.enableExactlyOnceDelivery,
  messageOrderingEnabled: config.enableMessageOrdering,
});

function applyAcksAndDeadlines(
  { delivery, config }: SubscriptionState,
  request: StreamingPullRequest,
  sendConfirmation: (response: StreamingPullResponse) => void,
  dropsAck: DropsAck,
): void {
  const { enableExactlyOnceDelivery: exactlyOnce, name } = config();
  const { ackIds, modifyDeadlineAckIds, modifyDeadlineSeconds } = request;
  if (modifyDeadlineAckIds.length !== modifyDeadlineSeconds.length) {
    throw invalidArgument('modify_deadline_ack_ids and modify_deadline_seconds must be of one length');
  }
  if (ackIds.length > 0) assertAckIds(ackIds, exactlyOnce);
  if (modifyDeadlineAckIds.length > 0) assertAckIds(modifyDeadlineAckIds, exactlyOnce);
  modifyDeadlineSeconds.forEach(assertDeadline);
  if (ackIds.length > 0 && !dropsAck('Acknowledge', name)) {
    if (exactlyOnce)
      sendConfirmation({
        acknowledgeConfirmation: toConfirmation(ackIds, acknowledgeInOrder(delivery, ackIds)),
      });
    else delivery.acknowledge(ackIds);
  }
  if (modifyDeadlineAckIds.length > 0 && dropsAck('ModifyAckDeadline', name)) return;
  if (modifyDeadlineAckIds.length === 0) return;
  const invalidAckIds = delivery.modifyAckDeadlines(
    new Map(modifyDeadlineAckIds.map((id, index) => [id, modifyDeadlineSeconds[index] ?? 0])),
  );
  if (exactlyOnce)
    sendConfirmation({
      modifyAckDeadlineConfirmation: toConfirmation(modifyDeadlineAckIds, { invalidAckIds }),
    });
}

function toConfirmation(requestedIds: readonly string[], rejectedIds: RejectedAckIds): Confirmation {
  const failedIds = new Set(Object.values(rejectedIds).flat());
  return { ackIds: requestedIds.filter((id) => !failedIds.has(id)), ...rejectedIds };
}

/** A value of 0 or less means no limit. */
const parseLimit = (value: string): number => (Number(value) > 0 ? Number(value) : Infinity);
