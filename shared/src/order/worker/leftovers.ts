/**
 * Releases up to 0.15.0 could hold a message without checking the stream's version, and marked it `unchecked`. If the
 * stream's document contradicts such a message, it is a leftover, and is removed before any plan sees it.
 *
 * A worker judges unchecked messages only in a transaction. A message that passes there cannot become a leftover: its
 * number can only start, or be skipped, in a commit whose version includes the message.
 */
import { estimatePageLimit, FIRST_PAGE_LIMIT } from '../../core/page-limit.ts';
import { MAX_LOADED_BYTES, type Page } from '../plan/held-message-cache.ts';
import { isHeldInline } from '../stream/inline-holds.ts';
import type { StreamPolicy } from '../stream/options.ts';
import { startedMessageHash, type StreamState } from '../stream/stream-state.ts';
import type { HeldMessage, StreamChange, StreamRef } from '../stream/stream-store.ts';
import { createDirectReads, type StreamReads } from './reads.ts';

/** How many held messages one search for leftovers reads. */
const MAX_SEARCHED_MESSAGES = 50;
/** One commit removes the result of a search, and deleted documents count toward Firestore's 10 MiB. */
const MAX_LEFTOVER_BYTES = 6_000_000;

/** True if the message's number has passed, is held inline or started with other content, or if the stream was replaced. */
function isLeftover(state: StreamState, { number, hash, unchecked }: HeldMessage): boolean {
  if (unchecked === undefined) return false;
  const isOtherEpoch = unchecked.epoch !== null && unchecked.epoch !== state.epoch;
  const isOtherContent = (startedMessageHash(state, number) ?? hash) !== hash;
  return number <= state.last || isHeldInline(state, number) || isOtherContent || isOtherEpoch;
}

export const leftoverNumbers = (state: StreamState, messages: readonly HeldMessage[]): readonly number[] => [
  ...new Set(messages.filter((item) => isLeftover(state, item)).map(({ number }) => number)),
];

/** The count stays valid if somebody has deleted the document and left its held messages. */
export const leftoverRemoval = (
  state: StreamState,
  remove: readonly number[],
  commit: string,
): StreamChange => ({
  patch: { commit, held: Math.max(0, state.held - remove.length) },
  remove,
});

/** Only an unchecked hold adds a document to a stream with inline messages, so other streams cost no read. */
export async function findInlineCopies(reads: StreamReads, state: StreamState): Promise<readonly number[]> {
  const { inline = [], held } = state;
  if (held === inline.length) return [];
  const copies: number[] = [];
  let searchedTo = 0;
  for (const { number } of inline.toSorted((left, right) => left.number - right.number)) {
    if (number <= searchedTo) continue;
    const page = await reads.held(number, 1);
    reads.assertOpen();
    copies.push(...leftoverNumbers(state, page));
    searchedTo = page[0]?.number ?? Infinity;
  }
  return copies;
}

/** Searches the lowest numbers, because leftovers that the stream has passed come first. Keeps only one page at a time. */
export async function findLowestLeftovers(
  reads: StreamReads,
  state: StreamState,
): Promise<readonly number[]> {
  const leftovers: number[] = [];
  let leftoverBytes = 0;
  let page: Page = { from: 0, limit: FIRST_PAGE_LIMIT };
  for (let remaining = MAX_SEARCHED_MESSAGES; remaining > 0; ) {
    const messages = await reads.held(page.from, page.limit);
    reads.assertOpen();
    const numbers = leftoverNumbers(state, messages);
    for (const { number, message } of messages.filter((held) => numbers.includes(held.number))) {
      leftovers.push(number);
      leftoverBytes += message.length;
      if (leftoverBytes >= MAX_LEFTOVER_BYTES) return leftovers;
    }
    const lastMessage = messages[page.limit - 1];
    if (lastMessage === undefined) break;
    remaining -= page.limit;
    const limit = Math.min(remaining, estimatePageLimit(messages, MAX_LOADED_BYTES));
    page = { from: lastMessage.number + 1, limit };
  }
  return leftovers;
}

/** Removes leftovers below the stream's position. Does nothing if the stream has changed since it was listed. */
export async function removePassedLeftovers(
  { store, newId }: Pick<StreamPolicy, 'store' | 'newId'>,
  { ref, state, version }: Readonly<{ ref: StreamRef; state: StreamState; version: string }>,
): Promise<void> {
  // Leftovers are rare and messages can be large, so one message is read first.
  const [lowestHeld] = await store.held(ref, 0, 1, 'documents');
  if (lowestHeld === undefined || leftoverNumbers(state, [lowestHeld]).length === 0) return;
  const numbersToRemove = await findLowestLeftovers(createDirectReads(store, ref), state);
  await store.commit(ref, { version, state }, leftoverRemoval(state, numbersToRemove, newId()));
}
