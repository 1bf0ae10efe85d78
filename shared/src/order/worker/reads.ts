/**
 * The reads of a cycle other than the stream's document: held messages, and the start of a new stream.
 */
import { TransientError } from '../../core/errors.ts';
import { identifierHash } from '../../core/hash.ts';
import type { PlanPrerequisite } from '../plan/draft.ts';
import type { Page } from '../plan/held-message-cache.ts';
import type { StreamPolicy } from '../stream/options.ts';
import { newStreamState, newStreamStateAtCounter, type StreamState } from '../stream/stream-state.ts';
import type { HeldMessage, StreamRef, StreamStore, StreamTransaction } from '../stream/stream-store.ts';

/** The reads of one attempt. `assertOpen` throws if the attempt has been abandoned. */
export type StreamReads = Pick<StreamTransaction, 'read' | 'held'> & Readonly<{ assertOpen(): void }>;

/** The reads outside a transaction, which can race with other commits. */
export const createDirectReads = (store: StreamStore, ref: StreamRef): StreamReads => ({
  read: () => store.read(ref),
  held: (from, limit) => store.held(ref, from, limit, 'documents'),
  assertOpen: () => undefined,
});

/** Looks up each number separately, because they may not be consecutive. */
export const requireHeldNumbers = (numbers: readonly number[]): PlanPrerequisite => ({
  kind: 'readHeld',
  pages: numbers.map((from) => ({ from, limit: 1 })),
});

export async function readPages(
  reads: StreamReads,
  pages: readonly Page[],
): Promise<(readonly HeldMessage[])[]> {
  const pageResults = await Promise.all(pages.map(({ from, limit }) => reads.held(from, limit)));
  reads.assertOpen();
  return pageResults;
}

/**
 * Returns the initial state of a new stream. It writes nothing, so after a crash the next delivery reads the counter
 * again. Rejects with TransientError `COUNTER_MISSING` if the stream should start at a counter that does not exist.
 */
export async function initialStreamState(
  { start, counter, maxAhead }: StreamPolicy,
  { key }: StreamRef,
): Promise<StreamState> {
  if (counter === undefined) return newStreamState(start);
  const counterValue = await counter.read(key);
  if (counterValue !== undefined) return newStreamStateAtCounter(counterValue, maxAhead);
  throw new TransientError(
    'COUNTER_MISSING',
    `Cannot start the stream, because sequenceKey ${identifierHash(key)} has no counter. Check the counter collection and scope. If the publisher numbers its own messages, set the start to lowest or to a number.`,
  );
}

export const heldCountMismatchError = (ref: StreamRef): TransientError =>
  new TransientError(
    'UNREADABLE_STATE',
    `The held messages of stream ${identifierHash(ref.key)} do not match the count in its document. Another program has changed them.`,
  );
