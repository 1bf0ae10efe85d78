/**
 * A process's cache of one stream's held messages, valid for one version of the stream's document.
 *
 * The document counts the held messages. If the cache has that many, it is complete, and no read is needed to tell that
 * a number is not held. This process's own commit carries the cache to the next version. Any other commit discards it,
 * because a restored backup looks like another process's commit but may hold different messages.
 *
 * A longer-lived cache would save reads, but the worker could then acknowledge a copy of a message that the store has
 * lost.
 */
import { estimatePageLimit, FIRST_PAGE_LIMIT } from '../../core/page-limit.ts';
import { provesNextIsMissing, type StreamState } from '../stream/stream-state.ts';
import type { HeldMessage } from '../stream/stream-store.ts';

export type HeldMessageCache = Readonly<{
  /** Returns the held message with this number, `absent` if there is none, or `unknown`. */
  at(number: number): HeldMessage | 'absent' | 'unknown';
  /** The first held number from `from` on, `none`, or `unknown`. */
  first(from: number): number | 'none' | 'unknown';
  /** The next page to read so that `number` becomes known, at most `pageSize` messages. */
  pageAt(number: number, pageSize: number): Page;
  /** Adds the result of a page read. */
  addPage(page: Page, messages: readonly HeldMessage[]): void;
  /** Applies this process's own commit. No number up to `last` is held afterward. */
  changed(create: readonly HeldMessage[], remove: readonly number[], last: number): void;
  /**
   * True if the messages found contradict the document's count, usually because they were read at different versions.
   */
  contradictsCount(): boolean;
  /** Bytes of content that are kept in memory. */
  bytes(): number;
  /** The messages that are kept in memory. */
  messages(): readonly HeldMessage[];
}>;

export type Page = Readonly<{ from: number; limit: number }>;

/**
 * A page or a batch ends with the held message that reaches this size. A held message counts as bytes in flight only
 * while it runs, and each request of an instance can resume a stream.
 */
export const MAX_LOADED_BYTES = 500_000;

/** Creates the cache for this version of the document. It starts with the inline messages. */
export function createHeldMessageCache(state: StreamState): HeldMessageCache {
  const messagesByNumber = new Map<number, HeldMessage>();
  /** The ranges that were read, including both ends. */
  let readRanges: readonly (readonly [number, number])[] = [];
  /** The first number that may be held. */
  let firstPossibleNumber = state.last + (provesNextIsMissing(state) ? 2 : 1);
  let expectedCount = state.held;
  let cachedBytes = 0;
  let [nextFrom, nextLimit] = [firstPossibleNumber, FIRST_PAGE_LIMIT];
  /** How many messages like those of the previous page fit in a page. */
  let fittingCount = Infinity;

  const cacheMessage = (message: HeldMessage): void => {
    if (messagesByNumber.has(message.number)) return;
    cachedBytes += message.message.length;
    messagesByNumber.set(message.number, message);
  };
  state.inline?.forEach(cacheMessage);
  /** The first number from `number` on that the cache does not cover, or Infinity. */
  const firstUncoveredFrom = (number: number): number => {
    for (let next = Math.max(number, firstPossibleNumber); ; ) {
      const range = readRanges.find(([first, last]) => first <= next && next <= last);
      if (range !== undefined) next = range[1] + 1;
      else if (messagesByNumber.has(next)) next += 1;
      else return next;
      if (next === Infinity) return next;
    }
  };
  const coversAllNumbers = (): boolean => firstUncoveredFrom(firstPossibleNumber) === Infinity;
  const isComplete = (): boolean => messagesByNumber.size >= expectedCount || coversAllNumbers();

  return {
    at: (number) =>
      messagesByNumber.get(number) ??
      (isComplete() || firstUncoveredFrom(number) > number ? 'absent' : 'unknown'),
    first(number) {
      const firstUncoveredNumber = isComplete() ? Infinity : firstUncoveredFrom(number);
      let lowestHeldNumber = Infinity;
      for (const heldNumber of messagesByNumber.keys())
        if (heldNumber >= number && heldNumber < firstUncoveredNumber && heldNumber < lowestHeldNumber)
          lowestHeldNumber = heldNumber;
      if (lowestHeldNumber !== Infinity) return lowestHeldNumber;
      return firstUncoveredNumber === Infinity ? 'none' : 'unknown';
    },
    pageAt(number, pageSize) {
      const page = { from: firstUncoveredFrom(number), limit: FIRST_PAGE_LIMIT };
      // Consecutive pages start small and double, because most runs of held messages are short.
      if (page.from === nextFrom) page.limit = nextLimit;
      page.limit = Math.min(page.limit, pageSize, fittingCount);
      nextLimit = page.limit * 2;
      return page;
    },
    addPage(page, messages) {
      for (const message of messages) cacheMessage(message);
      const lastCoveredNumber =
        messages.length < page.limit ? Infinity : (messages.at(-1)?.number ?? Infinity);
      readRanges = [...readRanges, [page.from, lastCoveredNumber]];
      nextFrom = lastCoveredNumber + 1;
      if (messages.length > 0) fittingCount = estimatePageLimit(messages, MAX_LOADED_BYTES);
    },
    changed(create, remove, last) {
      const wasComplete = isComplete();
      for (const number of remove) {
        cachedBytes -= messagesByNumber.get(number)?.message.length ?? 0;
        messagesByNumber.delete(number);
      }
      for (const message of create) cacheMessage(message);
      expectedCount += create.length - remove.length;
      firstPossibleNumber = Math.max(firstPossibleNumber, last + 1);
      readRanges = wasComplete
        ? [[firstPossibleNumber, Infinity]]
        : readRanges.filter(([, end]) => end >= firstPossibleNumber);
    },
    contradictsCount: () =>
      messagesByNumber.size > expectedCount ||
      (coversAllNumbers() && messagesByNumber.size !== expectedCount),
    bytes: () => cachedBytes,
    messages: () => [...messagesByNumber.values()],
  };
}
