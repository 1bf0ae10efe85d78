/** Validates the ack deadline of a call or a stream against the limits in google/pubsub/v1/pubsub.proto. */
import { assertWithin } from '../settings/subscription-config.ts';

const MAX_DEADLINE_SECONDS = 600;
const MIN_STREAM_DEADLINE_SECONDS = 10;

/** Throws INVALID_ARGUMENT outside 0 (a nack) to 600 seconds. */
export function assertDeadline(seconds: number): void {
  assertWithin('ack_deadline_seconds', seconds, 0, MAX_DEADLINE_SECONDS);
}

/** Throws INVALID_ARGUMENT outside 10 to 600 seconds. */
export function assertStreamDeadline(seconds: number): void {
  assertWithin('stream_ack_deadline_seconds', seconds, MIN_STREAM_DEADLINE_SECONDS, MAX_DEADLINE_SECONDS);
}
