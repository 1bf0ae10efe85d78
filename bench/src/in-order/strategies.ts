/**
 * Three strategies for handling a key's messages in order: the library's ordered delivery over Firestore, a counter
 * that nacks early messages, and Pub/Sub ordering keys. All use the same endpoint and the same number of outstanding
 * messages.
 */
import { ack, type Middleware, retry, silent, type SweepContext, TransientError } from 'pubsub-guarantees';
import { orderedDelivery, type StreamWake } from 'pubsub-guarantees/order';
import { firestoreStreams } from 'pubsub-guarantees/order/firestore';
import { CONSUMER } from './receiving.ts';
import type { World } from './clients.ts';

const SWEEP_MS = 1_000;
const SWEEP_TIME_MS = 60_000;

export type Way = Readonly<{
  name: 'inOrder' | 'article' | 'native';
  /** Whether the subscription enables message ordering and the messages carry an ordering key. */
  isOrdered: boolean;
  start(world: World): Readonly<{ middleware: Middleware; stop(): Promise<void> }>;
}>;

/**
 * The library's ordered delivery, with a sweep every second. A failed message is retried immediately, as on a
 * subscription without a retry policy. Wake-ups run in this process.
 */
export const ours: Way = {
  name: 'inOrder',
  isOrdered: false,
  start({ firestore }) {
    const work = new Set<Promise<unknown>>();
    const stopped = new AbortController();
    const contextNow = (): SweepContext => ({
      consumer: CONSUMER,
      now: Date.now,
      deadline: performance.now() + SWEEP_TIME_MS,
      signal: stopped.signal,
      log: silent,
    });
    const run = (job: Promise<unknown>): void => {
      // Errors are ignored, because the next sweep retries the work.
      const done = job.catch(() => undefined).finally(() => work.delete(done));
      work.add(done);
    };
    let visit: StreamWake | undefined;
    const streams = orderedDelivery(firestoreStreams(firestore), {
      retry: { min: '1ms' },
      // Calls the wake-up handler immediately, without a timer. The retry is due so soon that the handler itself waits
      // for it.
      wake: (stream) => {
        if (visit !== undefined && !stopped.signal.aborted) run(visit(stream, contextNow()));
      },
    });
    let timer: NodeJS.Timeout | undefined;
    return {
      middleware: (next) => {
        visit = streams.wake(next);
        const sweep = streams.sweep(next);
        timer = setInterval(() => run(sweep(contextNow())), SWEEP_MS);
        return streams.middleware(next);
      },
      stop: async () => {
        clearInterval(timer);
        stopped.abort();
        await Promise.all(work);
      },
    };
  },
};

/**
 * A baseline that keeps a Firestore counter for each key. One transaction reads the counter, handles the message if it
 * is next in sequence, and increments the counter. An early message is nacked, so Pub/Sub redelivers it.
 */
export const article: Way = {
  name: 'article',
  isOrdered: false,
  start({ firestore }) {
    const counters = firestore.collection('article-counters');
    return {
      middleware: (next) => async (message, context) => {
        const number = Number(message.attributes['sequence']);
        const counter = counters.doc(message.attributes['sequenceKey'] ?? '');
        return firestore.runTransaction(async (transaction) => {
          const last = Number((await transaction.get(counter)).get('last') ?? 0);
          if (number <= last) return ack('stale');
          if (number > last + 1) return retry(new TransientError('AHEAD', 'it is not its turn'));
          const outcome = await next(message, context);
          if (outcome.kind === 'ack') transaction.set(counter, { last: number });
          return outcome;
        });
      },
      stop: async () => {},
    };
  },
};

/**
 * A baseline that uses Pub/Sub ordering keys. Pub/Sub delivers a key's messages in order, and after a nack it
 * redelivers from the nacked message onward.
 *
 * Google's Node client calls the listener while the previous message is still running. A promise chain therefore
 * serialises each key's handlers, as the clients for other languages do. Messages delivered after a failed message are
 * also nacked.
 */
export const native: Way = {
  name: 'native',
  isOrdered: true,
  start() {
    const chains = new Map<string, Promise<unknown>>();
    const failed = new Map<string, number>();
    return {
      middleware: (handle) => (message, context) => {
        const key = message.orderingKey ?? '';
        const number = Number(message.attributes['sequence']);
        const run = (chains.get(key) ?? Promise.resolve()).then(async () => {
          const firstFailed = failed.get(key);
          if (firstFailed !== undefined && number > firstFailed)
            return retry(new TransientError('BEHIND', 'behind a failure'));
          failed.delete(key);
          const outcome = await handle(message, context);
          if (outcome.kind !== 'ack') failed.set(key, number);
          return outcome;
        });
        chains.set(key, run);
        return run;
      },
      stop: async () => {},
    };
  },
};
