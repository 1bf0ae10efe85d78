/**
 * Applies the `start` option to a stream that was created under another start and has not started. The sweep calls it
 * for timed-out gaps, so deliveries pay nothing for it. Each step is one conditional commit, and the next sweep
 * continues after a crash or a conflict.
 */
import type { VisitContext } from './mailbox.ts';
import type { CounterStart, StreamPolicy } from './options.ts';
import { logFieldsOf } from './report.ts';
import { releasePayloads } from './stored-form.ts';
import { isUnstarted, NO_GAP, type StreamState } from './stream-state.ts';
import type { StreamRef } from './stream-store.ts';
import { updateStreamAtomically } from './update-stream.ts';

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

/** Moves the stream to a numeric start. Held messages below it are dropped, as they are when they arrive. */
export async function advanceToStart(
  { store, start, pageSize, payloads, newId, clock }: StreamPolicy,
  ref: StreamRef,
  context: VisitContext,
): Promise<void> {
  while (!context.signal.aborted && clock.monotonic() < context.deadline) {
    const { state, version, nowMs } = await store.read(ref);
    if (state === undefined || !isUnstarted(state) || state.last + 1 >= start) return;
    const dropped = (await store.held(ref, state.last + 1, pageSize)).filter(({ number }) => number < start);
    const remove = dropped.map(({ number }) => number);
    // A full page may be followed by more messages to drop, so the stream stays on the sweep's list of gaps.
    const isLastPage = remove.length < pageSize;
    const patch = {
      commit: newId(),
      held: state.held - remove.length,
      ...(isLastPage && { last: start - 1, ...NO_GAP, readyAt: nowMs }),
    };
    if ((await store.commit(ref, { version, state }, { patch, remove })) === undefined) return;
    if (remove.length === 0) return;
    context.log.warn('Dropped held messages whose numbers are below the configured start.', {
      ...logFieldsOf(ref),
      start,
      sequences: remove.join(' '),
    });
    await releasePayloads(payloads, context, dropped);
  }
}
