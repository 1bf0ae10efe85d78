/**
 * Batches the requests of one event-loop tick, so that a burst of deliveries needs only a few network calls. The
 * batch is sent at the end of the tick and never waits longer.
 */

export type Asked<Item, Answer> = Readonly<{ item: Item; answer(answer: Answer | Promise<Answer>): void }>;

/** `send` must resolve every item of the batch. If it throws, all items are rejected. */
export function turnBatch<Item, Answer>(
  atTurnsEnd: (flush: () => void) => void,
  send: (asked: readonly Asked<Item, Answer>[]) => void,
): (item: Item) => Promise<Answer> {
  let turn: Asked<Item, Answer>[] = [];
  const flush = (): void => {
    const ended = turn;
    turn = [];
    try {
      send(ended);
    } catch (error) {
      for (const { answer } of ended) answer(Promise.reject(error));
    }
  };
  return (item) =>
    new Promise((answer) => {
      if (turn.push({ item, answer }) === 1) atTurnsEnd(flush);
    });
}
