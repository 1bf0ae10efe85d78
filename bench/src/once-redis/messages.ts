/** Benchmark helpers: new messages, the middleware around a no-op handler, and concurrent delivery loops. */
import { randomUUID } from 'node:crypto';
import { ack, compose, type Context, type Handler, type Message, silent } from 'pubsub-guarantees';
import { type ClaimStore, dedup } from 'pubsub-guarantees/dedup';

/** Deliveries in flight at a time. */
export const LANES = 64;

/** Wraps a no-op handler in the deduplication middleware with default options. */
export const deduplicating = (claims: ClaimStore): Handler => compose(async () => ack(), [dedup(claims)]);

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
