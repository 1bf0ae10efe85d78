/**
 * Generates and validates ack IDs, one per delivery. An ID is stale if its delivery has finished or it comes from an
 * earlier server run. As in the real service, a normal subscription ignores stale IDs. An exactly-once subscription
 * lists both stale and malformed IDs in its response, but accepts a repeated ack.
 */
import { invalidArgument } from '../../edge/status.ts';

/** An ack ID has three parts in base 36: an ID of the server run, the subscription number and the delivery number. */
const ACK_ID_PATTERN = /^[0-9a-z]{6,16}-[0-9a-z]{1,11}-[0-9a-z]{1,11}$/;

/** The service's size limit for an Acknowledge or ModifyAckDeadline request. */
const MAX_IDS_BYTES = 524_288;

export function createAckIdGenerator(runId: string, subscriptionNumber: number): () => string {
  const prefix = `${runId}-${subscriptionNumber.toString(36)}-`;
  let deliveryCount = 0;
  return () => prefix + (deliveryCount++).toString(36);
}

/**
 * Throws INVALID_ARGUMENT if the list is empty, is too large or contains a malformed ID. On an exactly-once
 * subscription, a malformed ID does not throw here, so that the rest of the request is applied.
 */
export function assertAckIds(ids: readonly string[], isExactlyOnce: boolean): void {
  if (ids.length === 0) throw invalidArgument('No ack ids specified.');
  let totalBytes = 0;
  for (const id of ids) {
    if (!isExactlyOnce && !ACK_ID_PATTERN.test(id)) {
      throw invalidArgument(`You have passed an invalid ack ID to the service (ack_id=${id.slice(0, 128)}).`);
    }
    totalBytes += id.length;
  }
  if (totalBytes > MAX_IDS_BYTES) {
    throw invalidArgument(`Request payload size exceeds the limit: ${MAX_IDS_BYTES} bytes.`);
  }
}

const MIN_REMEMBERED_ACKS = 100_000;

export type RecentAcks = Readonly<{ add(ackId: string): void; has(ackId: string): boolean }>;

/**
 * Remembers the latest acknowledged IDs, in two generations that bound the memory. The real service accepts a second ack
 * under exactly-once delivery: https://github.com/kmoneil/zig-gcp/blob/1eee2af/docs/pubsub/README.md
 */
export function createRecentAcks(): RecentAcks {
  let [older, newer] = [new Set<string>(), new Set<string>()];
  return {
    add(ackId) {
      if (newer.size === MIN_REMEMBERED_ACKS) [older, newer] = [newer, new Set()];
      newer.add(ackId);
    },
    has: (ackId) => newer.has(ackId) || older.has(ackId),
  };
}
