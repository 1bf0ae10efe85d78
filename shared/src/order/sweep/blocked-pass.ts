/**
 * The sweep's pass over blocked streams, which schedules their missing retries. Releases up to 0.15.0 stored a blocked
 * stream without a due time. Each blocked stream costs a read, so a process completes the pass only once.
 */
import { textOf } from '../../core/errors.ts';
import type { VisitContext } from '../stream/mailbox.ts';
import type { StreamPolicy } from '../stream/options.ts';
import type { StreamFields, StreamState } from '../stream/stream-state.ts';
import { updateStreamAtomically } from '../stream/update-stream.ts';
import { createPass } from './sweep-pages.ts';

/** The returned function never rejects. The next sweep continues a pass that fails or runs out of time. */
export function createBlockedPass(
  policy: StreamPolicy,
): (context: VisitContext, isOver: () => boolean) => Promise<void> {
  const { maxAttempts } = policy;
  const forEachBlockedStream = createPass(policy, { state: 'blocked' }, () => undefined);
  const checkedConsumers = new Set<string>();

  return async (context, isOver) => {
    const { consumer, log } = context;
    if (checkedConsumers.has(consumer)) return;
    try {
      await forEachBlockedStream(context, isOver, async (stream) => {
        if (!('state' in stream) || missingRetry(stream.state, maxAttempts, stream.nowMs) === undefined)
          return;
        await updateStreamAtomically(policy, stream.ref, ({ state, first, nowMs }) => {
          const fields = missingRetry(state, maxAttempts, nowMs);
          return { result: undefined, ...(fields && first?.number === state.last + 1 && { fields }) };
        });
      });
      if (!isOver()) checkedConsumers.add(consumer);
    } catch (error) {
      log.warn('Could not check the blocked streams. The next sweep will try again.', {
        consumer,
        error: textOf(error),
      });
    }
  };
}

/** Returns the fields that schedule a blocked stream's retry, or undefined if it has a retry or must not get one. */
function missingRetry(state: StreamState, maxAttempts: number, nowMs: number): StreamFields | undefined {
  const { blocked, attempts, nextTryAt, readyAt } = state;
  if (blocked === null || readyAt !== null) return undefined;
  if (nextTryAt > 0) return { readyAt: nextTryAt };
  // An older release did not record whether the failure was permanent. If it was, on the very last attempt, one more
  // run shows that.
  const hasUsedUpAttempts =
    blocked.attempts === undefined && attempts >= maxAttempts && blocked.code !== 'ATTEMPTS_EXHAUSTED';
  const dueAt = Math.floor(nowMs);
  return hasUsedUpAttempts
    ? { blocked: { ...blocked, attempts }, nextTryAt: dueAt, readyAt: dueAt }
    : undefined;
}
