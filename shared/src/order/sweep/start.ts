/**
 * Applies the `start` option to a stream that was created under another start and has not started. The sweep calls it
 * for timed-out gaps, so deliveries pay nothing for it. Each step is one conditional commit, and the next sweep
 * continues after a crash.
 */
import { PermanentError } from '../../core/errors.ts';
import { estimatePageLimit, FIRST_PAGE_LIMIT } from '../../core/page-limit.ts';
import { deadLetterPublisher, isDeadLettered, loadHeldOrPlaceholder } from '../batch/failure.ts';
import { MAX_LOADED_BYTES } from '../plan/held-message-cache.ts';
import { removeInline } from '../stream/inline-holds.ts';
import type { VisitContext } from '../stream/mailbox.ts';
import type { CounterStart, StreamPolicy } from '../stream/options.ts';
import { releasePayloads, reserveMemory, withMemoryScope } from '../stream/stored-form.ts';
import { isUnstarted, NO_GAP, type StreamState } from '../stream/stream-state.ts';
import type { StreamRef } from '../stream/stream-store.ts';
import { updateStreamAtomically } from '../stream/update-stream.ts';

/** Records the counter's next number as the stream's opening. Returns undefined if that counter does not number it. */
export async function openAtCounter(
  policy: StreamPolicy,
  counter: CounterStart,
  ref: StreamRef,
): Promise<StreamState | undefined> {
  const counterValue = await counter.read(ref.key);
  if (counterValue === undefined) return undefined;
  const { next: opening, epoch } = counterValue;
  return updateStreamAtomically<StreamState | undefined>(policy, ref, ({ state }) =>
    isUnstarted(state) && state.opening === undefined && (state.epoch ?? epoch) === epoch
      ? { result: { ...state, opening }, fields: { opening } }
      : { result: undefined },
  );
}

/**
 * Moves the stream to a numeric start. Its held messages below the start are already acknowledged, so they become dead
 * letters first. Returns false if a dead letter was not published, which leaves the gap open.
 */
export async function advanceToStart(
  policy: StreamPolicy,
  ref: StreamRef,
  context: VisitContext,
): Promise<boolean> {
  const { store, start, pageSize, payloads, newId, clock } = policy;
  const text = `The message was held in a stream that now starts at ${start}.`;
  const publishDeadLetter = deadLetterPublisher(policy, new PermanentError('LATE_ARRIVAL', text));
  const deadLettered = new Set<number>();
  let limit = Math.min(pageSize, FIRST_PAGE_LIMIT);
  while (!context.signal.aborted && clock.monotonic() < context.deadline) {
    const { state, version, nowMs } = await store.read(ref);
    if (state === undefined || !isUnstarted(state) || state.last + 1 >= start) break;
    const passed = (await store.held(ref, state.last + 1, limit)).filter(({ number }) => number < start);
    for (const held of passed.filter(({ number }) => !deadLettered.has(number))) {
      const outcome = await withMemoryScope(policy, async () => {
        reserveMemory(policy, held);
        const message = await loadHeldOrPlaceholder(payloads, ref, held);
        return publishDeadLetter(message, { ...context, source: held.source });
      });
      if (!isDeadLettered(outcome)) return false;
      deadLettered.add(held.number);
    }
    const remove = passed.map(({ number }) => number);
    // A full page may be followed by more such messages, so the stream stays on the sweep's list of gaps.
    const isLastPage = remove.length < limit;
    const patch = {
      commit: newId(),
      held: state.held - remove.length,
      ...(isLastPage && { last: start - 1, ...NO_GAP, readyAt: nowMs }),
    };
    if ((await store.commit(ref, { version, state }, removeInline(state, { patch, remove }))) === undefined)
      continue;
    await releasePayloads(payloads, context, passed);
    if (isLastPage) break;
    limit = Math.min(pageSize, estimatePageLimit(passed, MAX_LOADED_BYTES));
  }
  return true;
}
