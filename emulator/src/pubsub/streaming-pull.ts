/**
 * Implements one StreamingPull call. It sends messages within the client's limits on outstanding messages and bytes,
 * and receives acks and deadline changes on the same stream.
 *
 * When the stream ends, its messages stay leased until their deadlines, because client libraries ack through unary
 * calls while they close. If the stream is cancelled, messages that were not sent yet return to the backlog.
 */
import type { ServerDuplexStream } from '@grpc/grpc-js';
import { invalidArgument } from '../edge/status.ts';
import { assertDeadline, assertStreamDeadline } from './ack-deadline.ts';
import { assertAckIds } from './ack-ids.ts';
import type { DropsAck } from './dropped-acks.ts';
import { acknowledgeInOrder, type RefusedIds } from './exactly-once.ts';
import { received, type Consumer, type Lease } from './lease.ts';
import { assertPullable, MAX_MESSAGES, MAX_RESPONSE_BYTES } from './pull.ts';
import type { Registry } from './registry.ts';
import { leaveCall, type SubscriptionState } from './subscription-state.ts';
import type { Confirmation, StreamingPullRequest, StreamingPullResponse, Subscription } from './wire.ts';

export type StreamingPullCall = ServerDuplexStream<StreamingPullRequest, StreamingPullResponse>;

/** The number of messages that a stream gets per turn, so that several clients share a large backlog. */
const TURN = 100;

type Stream = Readonly<{ next: (request: StreamingPullRequest) => void; leave: () => void }>;

export function streamingPull(registry: Registry, call: StreamingPullCall, dropsAck: DropsAck): void {
  let stream: Stream | undefined;
  let over = false;
  const leave = (): void => {
    over = true;
    stream?.leave();
  };
  const abort = (error: Error): void => {
    leave();
    // @grpc/grpc-js sends the emitted error's status to the client.
    call.emit('error', error);
  };
  call.on('data', (request: StreamingPullRequest) => {
    if (over) return;
    try {
      if (stream === undefined) stream = open(registry, call, request, abort, dropsAck);
      else stream.next(request);
    } catch (error) {
      abort(error instanceof Error ? error : new Error(String(error)));
    }
  });
  call.on('end', () => {
    if (over) return;
    leave();
    call.end();
  });
  call.on('cancelled', leave);
  // A connection reset also arrives here. The delivered messages are redelivered after their deadlines.
  call.on('error', leave);
}

function open(
  registry: Registry,
  call: StreamingPullCall,
  first: StreamingPullRequest,
  abort: (error: Error) => void,
  dropsAck: DropsAck,
): Stream {
  const state = registry.subscription(first.subscription);
  assertPullable(state.config());
  assertStreamDeadline(first.streamAckDeadlineSeconds);
  let ackDeadlineSeconds = first.streamAckDeadlineSeconds;
  const maxMessages = limit(first.maxOutstandingMessages);
  const maxBytes = limit(first.maxOutstandingBytes);
  const keepsAlive = Number(first.protocolVersion) >= 1;
  let messages = 0;
  let bytes = 0;
  let congested = false;
  const unsent = new Set<readonly Lease[]>();

  const consumer: Consumer = {
    kind: 'stream',
    ackDeadlineSeconds: () => ackDeadlineSeconds,
    room: () =>
      congested || messages >= maxMessages || (messages > 0 && bytes >= maxBytes)
        ? undefined
        : {
            messages: Math.min(maxMessages - messages, MAX_MESSAGES),
            bytes: Math.min(maxBytes - bytes, MAX_RESPONSE_BYTES),
            // A message may exceed the response size limit if it is within the client's own byte limit.
            oversize: messages === 0 || maxBytes - bytes > MAX_RESPONSE_BYTES,
            oneOfAKey: false,
            turn: TURN,
          },
    deliver(leases) {
      for (const { entry } of leases) {
        messages += 1;
        bytes += entry.bytes;
      }
      // The properties can change while the stream is open, and clients use the last values that they received.
      const subscriptionProperties = properties(state.config());
      unsent.add(leases);
      congested = !call.write({ receivedMessages: leases.map(received), subscriptionProperties }, () =>
        unsent.delete(leases),
      );
    },
    released({ entry }) {
      messages -= 1;
      bytes -= entry.bytes;
    },
  };
  call.on('drain', () => {
    congested = false;
    state.delivery.dispatch();
  });
  // An earlier listener has already removed this consumer, so the messages go to another consumer.
  call.once('cancelled', () => state.delivery.takeBack([...unsent].flat()));
  const confirm = (response: StreamingPullResponse): void => {
    call.write(response);
  };
  call.write({ subscriptionProperties: properties(state.config()) });
  // This may reject the request, so it runs before the stream is registered as open.
  settle(state, first, confirm, dropsAck);
  state.open.set(consumer, abort);
  state.delivery.join(consumer);
  return {
    next(request: StreamingPullRequest): void {
      if (request.subscription !== '' && request.subscription !== first.subscription) {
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
      settle(state, request, confirm, dropsAck);
      // Clients with protocol version 1 treat a stream as dead if it does not respond to their keep-alive requests.
      if (keepsAlive) call.write({});
    },
    leave(): void {
      leaveCall(state, consumer);
    },
  };
}

const properties = (config: Subscription): Required<StreamingPullResponse>['subscriptionProperties'] => ({
  exactlyOnceDeliveryEnabled: config.enableExactlyOnceDelivery,
  messageOrderingEnabled: config.enableMessageOrdering,
});

function settle(
  { delivery, config }: SubscriptionState,
  request: StreamingPullRequest,
  confirm: (response: StreamingPullResponse) => void,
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
      confirm({ acknowledgeConfirmation: outcome(ackIds, acknowledgeInOrder(delivery, ackIds)) });
    else delivery.acknowledge(ackIds);
  }
  if (modifyDeadlineAckIds.length > 0 && dropsAck('ModifyAckDeadline', name)) return;
  if (modifyDeadlineAckIds.length === 0) return;
  const invalidAckIds = delivery.modifyAckDeadlines(
    new Map(modifyDeadlineAckIds.map((id, index) => [id, modifyDeadlineSeconds[index] ?? 0])),
  );
  if (exactlyOnce)
    confirm({ modifyAckDeadlineConfirmation: outcome(modifyDeadlineAckIds, { invalidAckIds }) });
}

function outcome(all: readonly string[], refused: RefusedIds): Confirmation {
  const failed = new Set(Object.values(refused).flat());
  return { ackIds: all.filter((id) => !failed.has(id)), ...refused };
}

/** A value of 0 or less means no limit. */
const limit = (value: string): number => (Number(value) > 0 ? Number(value) : Infinity);
