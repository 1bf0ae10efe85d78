/** Benchmark helpers: new messages and concurrent delivery loops. */
import { randomUUID } from 'node:crypto';
import { type Context, type Handler, type Message, silent } from 'pubsub-guarantees';

/** Creates messages with unique 36-character IDs. */
export function freshMessages(count: number): readonly Message[] {
  const publishTime = new Date();
  return Array.from({ length: count }, () => ({
    id: randomUUID(),
    data: Buffer.from('{"order":17,"state":"paid"}'),
    attributes: {},
    publishTime,
  }));
}

export const aContext = (): Context => ({
  consumer: 'bench',
  source: 'projects/bench/subscriptions/bench',
  now: () => Date.now(),
  deadline: performance.now() + 600_000,
  signal: new AbortController().signal,
  log: silent,
});

/** Processes each item once, using `lanes` concurrent loops. */
export async function inLanes<Item>(
  items: readonly Item[],
  lanes: number,
  startLane: () => (item: Item) => Promise<void>,
): Promise<void> {
  let next = 0;
  const lane = async (): Promise<void> => {
    const run = startLane();
    for (let item = items[next++]; item !== undefined; item = items[next++]) await run(item);
  };
  await Promise.all(Array.from({ length: lanes }, lane));
}

/** Delivers all messages, and throws unless each is acknowledged with `reason`. */
export async function deliverAll(
  handler: Handler,
  messages: readonly Message[],
  lanes: number,
  reason: 'handled' | 'duplicate',
): Promise<void> {
  await inLanes(messages, lanes, () => {
    const context = aContext();
    return async (message) => {
      const outcome = await handler(message, context);
      if (outcome.kind !== 'ack' || outcome.reason !== reason) {
        throw new Error(`message ${message.id} ended as ${JSON.stringify(outcome)}, expected ${reason}`);
      }
    };
  });
}
