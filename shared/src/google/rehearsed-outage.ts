import { propertyOf } from '../core/format-value.ts';

/** Only the local stack sends this gRPC trailer (emulator/src/faults/outage-error.ts). */
const OUTAGE_TRAILER = 'local-stack-outage';
/** Causes can form a cycle. */
const MAX_CAUSES = 5;

/**
 * Whether a call failed in an outage that lasts while the local stack skips time. A retry in real time would fail too,
 * and would only hold up the stack's clock.
 */
export function isRehearsedOutage(error: unknown): boolean {
  let cause = error;
  for (let depth = 0; depth <= MAX_CAUSES && cause !== undefined; depth += 1) {
    const trailers = propertyOf(cause, 'metadata');
    const getMap = propertyOf(trailers, 'getMap');
    if (typeof getMap === 'function' && propertyOf(getMap.call(trailers), OUTAGE_TRAILER) !== undefined)
      return true;
    cause = propertyOf(cause, 'cause');
  }
  return false;
}
