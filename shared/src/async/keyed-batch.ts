/**
 * Runs the work for each key one batch at a time. Items that arrive during a run form the next batch. Waiting items
 * exist only in memory.
 */

/** Resolves running and waiting items early, if `resultOf` returns a result for them. */
type ResolveEarly<Item, Answer> = (resultOf: (item: Item) => Answer | undefined) => void;

export type KeyedWork<Item, Answer> = Readonly<{
  /**
   * Processes `items` in order of arrival and returns one result for each. If a result is a promise, the next run
   * starts without waiting for it. A rejection rejects every item of the run.
   */
  run(
    key: string,
    items: readonly Item[],
    resolveEarly: ResolveEarly<Item, Answer>,
  ): Promise<readonly (Answer | Promise<Answer>)[]>;
  /** How many of the first items fit in one run, at least one (default: all of them). */
  fitting?(items: readonly Item[]): number;
}>;

type Waiter<Item, Answer> = Readonly<{
  item: Item;
  resolve(result: Answer | Promise<Answer>): void;
  reject(error: unknown): void;
}>;

/** Returns a function that adds an item and resolves with its result. */
export function keyedBatch<Item, Answer>({
  run,
  fitting = (items) => items.length,
}: KeyedWork<Item, Answer>): (key: string, item: Item) => Promise<Answer> {
  const waitersByKey = new Map<string, Waiter<Item, Answer>[]>();

  const drainQueue = async (key: string, queue: Waiter<Item, Answer>[]): Promise<void> => {
    while (queue.length > 0) {
      const batch = queue.splice(0, fitting(queue.map(({ item }) => item)));
      const resolveEarly: ResolveEarly<Item, Answer> = (resultOf) => {
        const isStillWaiting = ({ item, resolve }: Waiter<Item, Answer>): boolean => {
          const result = resultOf(item);
          if (result === undefined) return true;
          resolve(result);
          return false;
        };
        for (const waiter of batch) isStillWaiting(waiter);
        queue.splice(0, queue.length, ...queue.filter(isStillWaiting));
      };
      try {
        const items = batch.map(({ item }) => item);
        const results = await run(key, items, resolveEarly);
        if (results.length !== items.length)
          throw new Error(`A run of ${items.length} items returned ${results.length} results.`);
        for (const [index, result] of results.entries()) batch[index]?.resolve(result);
      } catch (error) {
        for (const { reject } of batch) reject(error);
      }
    }
    waitersByKey.delete(key);
  };

  return (key, item) =>
    new Promise((resolve, reject) => {
      const waiter = { item, resolve, reject };
      const queue = waitersByKey.get(key);
      if (queue !== undefined) return void queue.push(waiter);
      const newQueue = [waiter];
      waitersByKey.set(key, newQueue);
      void drainQueue(key, newQueue);
    });
}
