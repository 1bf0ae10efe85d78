/** The prefetched messages that wait for a handler's slot, oldest first. */
import type { Cancel, Clock } from '../core/clock.ts';

export type SlotQueue<Item> = Readonly<{
  push(item: Item): void;
  /** Removes and returns the oldest item that matches. */
  takeFirst(matches: (item: Item) => boolean): Item | undefined;
  /** Removes and returns all items that match. */
  takeAll(matches: (item: Item) => boolean): readonly Item[];
  /** Evicts every item and cancels the timer. */
  evictAll(): void;
}>;

/** An item that has waited for `maxWaitMs` is removed and passed to `evict`. One timer serves the whole queue. */
export function slotQueue<Item>(
  clock: Clock,
  maxWaitMs: number,
  evict: (item: Item) => void,
): SlotQueue<Item> {
  let entries: Readonly<{ item: Item; untilMs: number }>[] = [];
  let cancelTimer: Cancel | undefined;
  const scheduleEviction = (): void => {
    cancelTimer?.();
    const [oldestEntry] = entries;
    cancelTimer =
      oldestEntry && clock.after(oldestEntry.untilMs - clock.monotonic(), () => evictDue(clock.monotonic()));
  };
  const evictDue = (nowMs: number): void => {
    const dueEntries = entries.splice(0, entries.findLastIndex(({ untilMs }) => untilMs <= nowMs) + 1);
    for (const { item } of dueEntries) evict(item);
    scheduleEviction();
  };
  return {
    push(item) {
      entries.push({ item, untilMs: clock.monotonic() + maxWaitMs });
      if (cancelTimer === undefined) scheduleEviction();
    },
    takeFirst(matches) {
      const index = entries.findIndex(({ item }) => matches(item));
      // `shift` is much faster than `splice` on a long queue.
      if (index === 0) return entries.shift()?.item;
      return index < 0 ? undefined : entries.splice(index, 1)[0]?.item;
    },
    takeAll(matches) {
      const matchingItems = entries.map(({ item }) => item).filter(matches);
      entries = entries.filter(({ item }) => !matches(item));
      return matchingItems;
    },
    evictAll: () => evictDue(Infinity),
  };
}
