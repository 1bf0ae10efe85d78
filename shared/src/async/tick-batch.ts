/**
 * Batches the requests of one event-loop tick, so that a burst of deliveries needs only a few network calls. The
 * batch is sent at the end of the tick and never waits longer.
 */

export type PendingItem<Item, Answer> = Readonly<{
  item: Item;
  answer(answer: Answer | Promise<Answer>): void;
}>;

/** `sendBatch` must resolve every item of the batch. If it throws, all items are rejected. */
export function tickBatch<Item, Answer>(
  scheduleFlush: (flush: () => void) => void,
  sendBatch: (pendingItems: readonly PendingItem<Item, Answer>[]) => void,
): (item: Item) => Promise<Answer> {
  let queuedItems: PendingItem<Item, Answer>[] = [];
  const flush = (): void => {
    const batch = queuedItems;
    queuedItems = [];
    try {
      sendBatch(batch);
    } catch (error) {
      for (const { answer } of batch) answer(Promise.reject(error));
    }
  };
  return (item) =>
    new Promise((answer) => {
      if (queuedItems.push({ item, answer }) === 1) scheduleFlush(flush);
    });
}
