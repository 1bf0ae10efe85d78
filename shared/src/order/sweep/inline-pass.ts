/** The sweep's pass over streams that have waited too long for inline messages, and that no delivery commits to. */
import { textOf } from '../../core/errors.ts';
import { MAX_INLINE_WAIT_MS, moveInline } from '../stream/inline-holds.ts';
import type { VisitContext } from '../stream/mailbox.ts';
import type { StreamPolicy } from '../stream/options.ts';
import type { ListedStream } from '../stream/stream-store.ts';
import { type ReadableStreamEntry, waitedMsOf } from './gap-report.ts';
import { createPass } from './sweep-pages.ts';

/** Older gaps are not listed, because each would cost a read in every sweep. */
const MAX_LISTED_WAIT_MS = 3 * MAX_INLINE_WAIT_MS;

/**
 * The returned function moves those messages to their own documents, and never rejects. `oldest` are the streams that
 * have waited longest. It lists the others only if `oldest` is a full page of such streams.
 */
export function createInlinePass(
  policy: StreamPolicy,
  pageSize: number,
): (context: VisitContext, oldest: readonly ReadableStreamEntry[]) => Promise<void> {
  const { store, clock, newId } = policy;
  const query = { state: 'waiting', forMs: MAX_INLINE_WAIT_MS, withinMs: MAX_LISTED_WAIT_MS } as const;
  const forEachStalledStream = createPass(policy, query, () => undefined);

  async function moveMessages(stream: ListedStream): Promise<void> {
    if (!('state' in stream) || !stream.hasInline) return;
    const { state, version } = await store.read(stream.ref);
    // The next sweep judges a stream that has changed.
    if (state === undefined || version !== stream.version) return;
    await store.commit(stream.ref, { version, state }, moveInline(state, { patch: { commit: newId() } }));
  }

  return async (context, oldest) => {
    const { consumer, deadline, signal, log } = context;
    const warn = (error: unknown): void =>
      log.warn('Could not move the held messages of a waiting stream. The next sweep will try again.', {
        consumer,
        error: textOf(error),
      });
    const isOver = (): boolean => signal.aborted || clock.monotonic() >= deadline;
    // A damaged stream stays first in the list, and must not hold up the others.
    const moveOrWarn = (stream: ListedStream): Promise<void> => moveMessages(stream).catch(warn);
    const stalled = oldest.filter((stream) => waitedMsOf(stream) >= MAX_INLINE_WAIT_MS);
    await Promise.all(stalled.map(moveOrWarn));
    if (stalled.length < pageSize || !store.holdsInline) return;
    await forEachStalledStream(context, isOver, moveOrWarn).catch(warn);
  };
}
