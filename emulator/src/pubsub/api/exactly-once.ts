/**
 * Builds an exactly-once subscription's error for ack IDs without a valid lease. The valid IDs in the same request are
 * still applied. The invalid IDs are listed in a google.rpc.ErrorInfo, which the client libraries read:
 * https://cloud.google.com/pubsub/docs/exactly-once-delivery
 *
 * gRPC has no partial success. If the call fails, clients treat an unlisted ID as failed even though its lease was
 * settled. As with the real service, a repeated ack of that ID succeeds.
 */
import { status } from '@grpc/grpc-js';
import { DetailedError } from '../../edge/error-details.ts';
import type { Delivery } from '../delivery/delivery-operations.ts';
import type { Confirmation } from '../wire.ts';

const INVALID_ACK_IDS_MESSAGE =
  'Some acknowledgement ids in the request were invalid. This could be because the acknowledgement ids have expired or the acknowledgement ids were malformed.';
const INVALID_ACK_ID_REASON = 'PERMANENT_FAILURE_INVALID_ACK_ID';
const UNORDERED_ACK_ID_REASON = 'TRANSIENT_FAILURE_UNORDERED_ACK_ID';
/**
 * The maximum size of the error details. Ack IDs that do not fit are left out. HTTP/2 peers reject headers over 64 KiB,
 * and base64 encoding adds a third to the size.
 */
const MAX_DETAIL_BYTES = 32_768;
/** The size of a metadata entry without its ID: the value plus three tags with their lengths. */
const ENTRY_OVERHEAD_BYTES = UNORDERED_ACK_ID_REASON.length + 8;

export type RejectedAckIds = Omit<Confirmation, 'ackIds'>;

/**
 * Acknowledges the IDs and returns those that were rejected. With ordering keys, the service accepts acks only in order
 * (https://cloud.google.com/pubsub/docs/exactly-once-delivery). An out-of-order ack fails with a transient error and
 * keeps its lease, so the client retries it.
 */
export function acknowledgeInOrder(delivery: Delivery, ackIds: readonly string[]): RejectedAckIds {
  const unorderedIds = new Set(delivery.unordered(ackIds));
  const invalidAckIds = delivery.acknowledge(ackIds.filter((id) => !unorderedIds.has(id)));
  return { invalidAckIds, unorderedAckIds: [...unorderedIds] };
}

/** Throws INVALID_ARGUMENT with error details if any ack ID was rejected. */
export function assertAllValid({ invalidAckIds, unorderedAckIds = [] }: RejectedAckIds): void {
  const failures = [
    ...unorderedAckIds.map((id) => [id, UNORDERED_ACK_ID_REASON] as const),
    ...invalidAckIds.map((id) => [id, INVALID_ACK_ID_REASON] as const),
  ];
  if (failures.length === 0) return;
  let detailBytes = 0;
  const listedFailures = failures.filter(
    ([id]) => (detailBytes += Buffer.byteLength(id) + ENTRY_OVERHEAD_BYTES) <= MAX_DETAIL_BYTES,
  );
  throw new DetailedError(status.INVALID_ARGUMENT, INVALID_ACK_IDS_MESSAGE, {
    type: 'ErrorInfo',
    reason: 'EXACTLY_ONCE_ACKID_FAILURE',
    domain: 'pubsub.googleapis.com',
    metadata: Object.fromEntries(listedFailures),
  });
}
