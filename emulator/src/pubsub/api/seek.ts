/**
 * Implements Seek, which resets a subscription's backlog to a snapshot or to the retained messages from a given time.
 * Outstanding deliveries are revoked, so their ack IDs become stale. Messages are redelivered in publish order.
 * https://cloud.google.com/pubsub/docs/replay-overview
 */
import { status } from '@grpc/grpc-js';
import { invalidArgument, StatusError } from '../../edge/status.ts';
import { assertAttached } from './pull.ts';
import type { Registry } from '../registry-operations.ts';
import { mergeInPublishOrder } from '../delivery/stored-messages.ts';
import type { Timestamp } from '../wire.ts';

export type SeekRequest = Readonly<{ subscription: string; time?: Timestamp | null; snapshot?: string }>;

/**
 * Throws NOT_FOUND for a missing subscription or snapshot, and INVALID_ARGUMENT if the request has no time or snapshot.
 * Throws FAILED_PRECONDITION for a detached subscription or a snapshot of another topic.
 */
export function seek(registry: Registry, { subscription, time, snapshot }: SeekRequest): void {
  const state = registry.subscription(subscription);
  assertAttached(state.config());
  const { delivery, matches, expiration } = state;
  const subscriptionMessages = mergeInPublishOrder(delivery.unacked(), delivery.acked());
  if (time) {
    const fromMs = Number(time.seconds) * 1000 + time.nanos / 1_000_000;
    const topicMessages = registry
      .retained(state.config().topic)
      .filter(({ message }) => matches(message.attributes));
    const messagesToReplay = mergeInPublishOrder(subscriptionMessages, topicMessages).filter(
      ({ publishTimeMs }) => publishTimeMs >= fromMs,
    );
    expiration.used();
    delivery.restart(
      messagesToReplay,
      subscriptionMessages.filter(({ publishTimeMs }) => publishTimeMs < fromMs),
    );
    return;
  }
  if (!snapshot) throw invalidArgument('The SeekRequest must name a time or a snapshot.');
  if (registry.snapshots.get(snapshot).topic !== state.config().topic) {
    throw new StatusError(
      status.FAILED_PRECONDITION,
      'The topic of the snapshot is not the topic of the subscription.',
    );
  }
  const snapshotMessages = registry.snapshots
    .messages(snapshot)
    .filter(({ message }) => matches(message.attributes));
  const snapshotMessageIds = new Set(snapshotMessages.map(({ message }) => message.messageId));
  expiration.used();
  delivery.restart(
    mergeInPublishOrder(snapshotMessages),
    subscriptionMessages.filter(({ message }) => !snapshotMessageIds.has(message.messageId)),
  );
}
