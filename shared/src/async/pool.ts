/** Runs asynchronous work with limited concurrency. */

/**
 * Passes the items to `work` in order, at most `concurrency` at a time, until they run out or `shouldStop` returns true. After
 * the first failure, no further item starts, and the promise rejects once the running items have settled.
 */
export async function forEachWithConcurrency<Item>(
  concurrency: number,
  items: Iterable<Item> | AsyncIterable<Item>,
  work: (item: Item, index: number) => Promise<unknown>,
  shouldStop: () => boolean = () => false,
): Promise<void> {
  const iterator = Symbol.asyncIterator in items ? items[Symbol.asyncIterator]() : items[Symbol.iterator]();
  let index = 0;
  let isAtEnd = false;
  let firstFailure: Readonly<{ error: unknown }> | undefined;
  const processItems = async (): Promise<void> => {
    while (!isAtEnd && firstFailure === undefined && !shouldStop()) {
      const next = await iterator.next();
      if (next.done === true) isAtEnd = true;
      if (next.done === true || firstFailure !== undefined) return;
      await work(next.value, index++);
    }
  };
  const runWorker = async (): Promise<void> => {
    try {
      await processItems();
    } catch (error) {
      firstFailure ??= { error };
    }
  };
  await Promise.all(Array.from({ length: concurrency }, runWorker));
  if (firstFailure !== undefined) throw firstFailure.error;
}
