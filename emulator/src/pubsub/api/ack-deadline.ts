/** Validates the ack deadline of a call or a stream against the limits in google/pubsub/v1/pubsub.proto. */
import { invalidArgument } from '../../edge/status.ts';

const MAX_DEADLINE_SECONDS = 600;
const MIN_STREAM_DEADLINE_SECONDS = 10;

/** Throws INVALID_ARGUMENT outside 0 (a nack) to 600 seconds. */
export function assertDeadline(seconds: number): void {
  assertWithin('ack_deadline_seconds', seconds, 0);
}

/** Throws INVALID_ARGUMENT outside 10 to 600 seconds. */
export function assertStreamDeadline(seconds: number): void {
  assertWithin('stream_ack_deadline_seconds', seconds, MIN_STREAM_DEADLINE_SECONDS);
}

function assertWithin(field: string, seconds: number, min: number): void {
  if (seconds < min || seconds > MAX_DEADLINE_SECONDS) {
    throw invalidArgument(
      `Invalid ${field}: ${seconds}. It must be between ${min} and ${MAX_DEADLINE_SECONDS}.`,
    );
  }
}
