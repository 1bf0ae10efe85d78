/**
 * The reads of a cycle other than the stream's document: held messages, leftovers, and the start of a new stream.
 */
import { TransientError } from '../core/errors.ts';
import { identifierHash } from '../core/hash.ts';
import type { Need } from './draft.ts';
import { leftoverNumbers } from './fast-hold.ts';
import type { HeldView, Page } from './held-view.ts';
import type { StreamPolicy } from './options.ts';
import { freshStream, openingStream, type StreamState } from './stream-state.ts';
import type { HeldMessage, StreamRef, StreamTransaction } from './stream-store.ts';

/** How one attempt reads: `assertOpen` throws once nothing waits for the attempt any more. */
export type Access = Pick<StreamTransaction, 'read' | 'held'> & Readonly<{ assertOpen(): void }>;

/** The lowest numbers: leftovers that the stream has passed come first. */
export const PASSED: Page = { from: 0, limit: 50 };

/** Returns the leftovers in these pages. If there are any, the view learns nothing. */
export async function look(
  access: Access,
  { state, view }: Readonly<{ state: StreamState; view: HeldView }>,
  pages: readonly Page[],
): Promise<readonly number[]> {
  const found = await readPages(access, pages);
  const leftovers = leftoverNumbers(state, found.flat());
  if (leftovers.length === 0)
    for (const [index, page] of pages.entries()) view.learned(page, found[index] ?? []);
  return leftovers;
}

/** Each by itself: they need not follow each other. */
export const lookFor = (numbers: readonly number[]): Need => ({
  kind: 'look',
  pages: numbers.map((from) => ({ from, limit: 1 })),
});

async function readPages(access: Access, pages: readonly Page[]): Promise<(readonly HeldMessage[])[]> {
  const found = await Promise.all(pages.map(({ from, limit }) => access.held(from, limit)));
  access.assertOpen();
  return found;
}

export const findLeftovers = async (
  access: Access,
  state: StreamState,
  pages: readonly Page[],
): Promise<readonly number[]> => leftoverNumbers(state, (await readPages(access, pages)).flat());

/**
 * What a stream that no commit has written yet starts from. A crash before it is written changes nothing: the next
 * delivery asks the counter again. Rejects with TransientError `COUNTER_MISSING` where the start is a counter that is not
 * there: beginning anywhere would be a guess.
 */
export async function firstState(
  { start, counter, maxAhead }: StreamPolicy,
  { key }: StreamRef,
): Promise<StreamState> {
  if (counter === undefined) return freshStream(start);
  const found = await counter.read(key);
  if (found !== undefined) return openingStream(found, maxAhead);
  throw new TransientError(
    'COUNTER_MISSING',
    `sequenceKey ${identifierHash(key)} has no counter, at which its stream is to begin; accepted: a counter under the configured collection and scope, or a number as start`,
  );
}

export const contradiction = (ref: StreamRef): TransientError =>
  new TransientError(
    'UNREADABLE_STATE',
    `what is held for the stream ${identifierHash(ref.key)} is not what its document counts: another program has changed it`,
  );
