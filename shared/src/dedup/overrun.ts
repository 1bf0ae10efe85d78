/**
 * Decides how long a lease outlasts its handler's timeout. A timeout only aborts a signal, and a handler that ignores it
 * would run beside its own redelivery. But a handler can also hang for good, so the overrun has a limit.
 *
 * Each redelivery that finds the lease uses a delivery attempt, so the overrun also ends while some attempts are left.
 *
 * The lease itself stays short, so a process that crashes or gets no more CPU still loses it soon.
 */
import type { Clock } from '../core/clock.ts';
import { stateOf } from '../core/delivery-state.ts';
import type { Context } from '../core/handler.ts';
import { DEFAULT_MAX_ATTEMPTS, MAX_RETRY_WAIT_MS, totalWaitMs } from '../core/retry-budget.ts';

/** A stream's handler has no delivery of its own, so its context has neither a timer nor a receiver. */
export type StreamHandlerLimits = Readonly<{ timeoutMs: number; stop: AbortSignal }>;

/** A handler counts as hung after this multiple of its timeout. */
const MAX_TIMEOUTS = 10;

/**
 * Call it when the handler starts. The result tells whether its lease may still be renewed after an abort. Omit
 * `deliveryAttempt` if a message that finds the lease uses no delivery attempt.
 */
export function overrunCheck(
  clock: Clock,
  context: Context,
  leaseMs: number,
  streamHandler?: StreamHandlerLimits,
  deliveryAttempt?: number,
): () => boolean {
  const startedAt = clock.monotonic();
  // The low-level push receivers cannot read a policy, so their users set the recommended one.
  const maxDeliveries = (): number => stateOf(context).knownMaxDeliveries?.() ?? DEFAULT_MAX_ATTEMPTS;
  // After earlier failures, the lowest limit allows no overrun, so the real limit must be known by the timeout.
  if (deliveryAttempt !== undefined && deliveryAttempt > 1) maxDeliveries();
  return () => {
    const { timer, receiver, stop = streamHandler?.stop } = stateOf(context);
    const timeoutMs = (timer ?? streamHandler)?.timeoutMs;
    if (timeoutMs === undefined || receiver?.closing.aborted || stop?.aborted) return false;
    // The lease expires before the last but one delivery, and after Pub/Sub's longest backoff at the latest.
    const attemptsMs = deliveryAttempt ? totalWaitMs(deliveryAttempt, maxDeliveries() - 1) : Infinity;
    const overrunMs = Math.min(
      (MAX_TIMEOUTS - 1) * timeoutMs,
      Math.min(attemptsMs, MAX_RETRY_WAIT_MS) - leaseMs,
    );
    return clock.monotonic() < (timer?.deadline ?? startedAt + timeoutMs) + overrunMs;
  };
}
