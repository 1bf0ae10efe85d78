/** Sends push requests to one instance, with a fixed number in flight. */
import { randomUUID } from 'node:crypto';
import { Agent, request, type RequestOptions } from 'node:http';
import { PROJECT } from './app/environment.ts';
import { inLanes } from './messages.ts';

/** The number of requests that a deployed service or function receives at once. */
export const DEPLOYED_CONCURRENCY = 80;

export const DATA = Buffer.alloc(200, 'x').toString('base64');
const MAX_ATTEMPTS = 5;

/** Returns a message's attributes. `run` is unique to each call of a pusher. */
export type Attributes = (index: number, run: string) => Readonly<Record<string, string>>;

/** Pushes new messages, and returns the milliseconds from each push to its acknowledgement. */
type Pusher = (count: number, outstanding: number, attributes?: Attributes) => Promise<number[]>;

/** Distributes the messages over `keys` new streams, in order. */
export const numbered =
  (keys: number): Attributes =>
  (index, run) => ({
    sequenceKey: `${run}-${index % keys}`,
    sequence: String(Math.floor(index / keys) + 1),
  });

export function createPusher(url: string, subscriptionId: string, token?: string): Pusher {
  const subscription = `projects/${PROJECT}/subscriptions/${subscriptionId}`;
  const options = {
    method: 'POST',
    agent: new Agent({ keepAlive: true, maxFreeSockets: Infinity, timeout: 60_000 }),
    headers: { 'content-type': 'application/json', ...(token && { authorization: `Bearer ${token}` }) },
  };
  return async (count, outstanding, attributes) => {
    const run = randomUUID();
    const latenciesMs: number[] = [];
    const indexes = Array.from({ length: count }, (_, index) => index);
    await inLanes(indexes, outstanding, () => async (index) => {
      const message = {
        messageId: `${run}-${index}`,
        data: DATA,
        attributes: attributes?.(index, run) ?? {},
        publishTime: new Date(),
      };
      const sent = performance.now();
      await deliver(url, options, JSON.stringify({ message, subscription }));
      latenciesMs.push(performance.now() - sent);
    });
    return latenciesMs;
  };
}

/** Sends a push and retries after a failure, as Pub/Sub would. */
async function deliver(url: string, options: RequestOptions, body: string): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    const result = await new Promise<number | string | undefined>((resolve) => {
      request(url, options, (response) => response.resume().once('end', () => resolve(response.statusCode)))
        .once('error', (error) => resolve(error.message))
        .end(body);
    });
    if (result === 204) return;
    if (attempt === MAX_ATTEMPTS) throw new Error(`a push failed ${attempt} times, last with ${result}`);
  }
}
