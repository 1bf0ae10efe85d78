/**
 * Runs the work for each key one batch at a time. Items that arrive during a run form the next batch. Waiting items
 * exist only in memory.
 */

/** Resolves running and waiting items early, if `answerOf` returns a result for them. */
type AnswerEarly<Item, Answer> = (answerOf: (item: Item) => Answer | undefined) => void;

export type KeyedWork<Item, Answer> = Readonly<{
  /**
   * Processes `items` in order of arrival and returns one result for each. If a result is a promise, the next run
   * starts without waiting for it. A rejection rejects every item of the run.
   */
  run(
    key: string,
    items: readonly Item[],
    answerEarly: AnswerEarly<Item, Answer>,
  ): Promise<readonly (Answer | Promise<Answer>)[]>;
  /** How many of the first items fit in one run, at least one (default: all of them). */
  fitting?(items: readonly Item[]): number;
}>;

type Waiter<Item, Answer> = Readonly<{
  item: Item;
  resolve(answer: Answer | Promise<Answer>): void;
  reject(error: unknown): void;
}>;

/** Returns a function that adds an item and resolves with its result. */
export function keyedBatch<Item, Answer>({
  run,
  fitting = (items) => items.length,
}: KeyedWork<Item, Answer>): (key: string, item: Item) => Promise<Answer> {
  const waiting = new Map<string, Waiter<Item, Answer>[]>();

  const serve = async (key: string, queue: Waiter<Item, Answer>[]): Promise<void> => {
    while (queue.length > 0) {
      const batch = queue.splice(0, fitting(queue.map(({ item }) => item)));
      const answerEarly: AnswerEarly<Item, Answer> = (answerOf) => {
        const isLeft = ({ item, resolve }: Waiter<Item, Answer>): boolean => {
          const answer = answerOf(item);
          if (answer === undefined) return true;
          resolve(answer);
          return false;
        };
        for (const waiter of batch) isLeft(waiter);
        queue.splice(0, queue.length, ...queue.filter(isLeft));
      };
      try {
        const items = batch.map(({ item }) => item);
        const answers = await run(key, items, answerEarly);
        if (answers.length !== items.length)
          throw new Error(`A run of ${items.length} items returned ${answers.length} results.`);
        for (const [index, answer] of answers.entries()) batch[index]?.resolve(answer);
      } catch (error) {
        for (const { reject } of batch) reject(error);
      }
    }
    waiting.delete(key);
  };

  return (key, item) =>
    new Promise((resolve, reject) => {
      const waiter = { item, resolve, reject };
      const queue = waiting.get(key);
      if (queue !== undefined) return void queue.push(waiter);
      const fresh = [waiter];
      waiting.set(key, fresh);
      void serve(key, fresh);
    });
}
