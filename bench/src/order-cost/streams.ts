/**
 * Delivers ordered streams directly to the middleware. The run fails unless each message runs exactly once, in order
 * and with its own payload.
 */
import { randomUUID } from 'node:crypto';
import type { Firestore } from '@google-cloud/firestore';
import { ack, compose, type Context, type Handler, type Message, silent } from 'pubsub-guarantees';
import { orderedDelivery } from 'pubsub-guarantees/order';
import { firestoreStreams } from 'pubsub-guarantees/order/firestore';

export type Stream = Readonly<{
  key: string;
  /** Redelivers a message until it is acknowledged. */
  deliver(number: number): Promise<void>;
  ran(): number;
  deliveries(): number;
}>;

/** Roughly the delivery limit of a real subscription. */
const MOST_DELIVERIES = 100;

/** Creates a consumer whose streams share one middleware instance, as in a subscriber process. */
export function consumerOn(firestore: Firestore): Readonly<{ stream(): Stream }> {
  const consumer = `bench-${randomUUID()}`;
  const ran = new Map<string, number>();
  const handler: Handler = compose(
    async ({ attributes, data }) => {
      const { sequenceKey: key = '', sequence = '' } = attributes;
      const last = ran.get(key) ?? 0;
      if (Number(sequence) !== last + 1 || data.toString() !== `${key} ${sequence}`) {
        throw new Error(`${sequence} of ${key} ran after ${last}`);
      }
      ran.set(key, last + 1);
      return ack();
    },
    [orderedDelivery(firestoreStreams(firestore)).middleware],
  );
  return {
    stream() {
      const key = `key-${randomUUID()}`;
      let deliveries = 0;
      return {
        key,
        async deliver(number) {
          const message = messageOf(key, number);
          for (let count = 1; count <= MOST_DELIVERIES; count += 1) {
            deliveries += 1;
            const outcome = await handler(message, contextOf(consumer));
            if (outcome.kind === 'ack') return;
            if (outcome.kind === 'deadLetter')
              throw new Error(`${number} of ${key}`, { cause: outcome.error });
          }
          throw new Error(`${number} of ${key} was not acknowledged in ${MOST_DELIVERIES} deliveries`);
        },
        ran: () => ran.get(key) ?? 0,
        deliveries: () => deliveries,
      };
    },
  };
}

/** Returns 1 to `count` in a repeatable random order, with each number up to `window` positions late. */
export function shuffled(count: number, window: number): readonly number[] {
  let seed = 1;
  const share = (): number => {
    seed = (Math.imul(seed, 1_664_525) + 1_013_904_223) >>> 0;
    return seed / 2 ** 32;
  };
  return Array.from({ length: count }, (_, index) => ({ number: index + 1, at: index + share() * window }))
    .toSorted((left, right) => left.at - right.at)
    .map(({ number }) => number);
}

/** Delivers all numbers, with `outstanding` deliveries in flight at a time. */
export async function deliverAll(
  stream: Stream,
  numbers: readonly number[],
  outstanding: number,
): Promise<void> {
  const queue = numbers.values();
  const lane = async (): Promise<void> => {
    for (const number of queue) await stream.deliver(number);
  };
  await all(Array.from({ length: outstanding }, lane));
  if (stream.ran() !== numbers.length) {
    throw new Error(`${stream.ran()} of ${numbers.length} messages of ${stream.key} ran`);
  }
}

/**
 * Waits for all promises to settle before rejecting with the first failure, so that the client is not closed while in
 * use.
 */
export async function all(running: readonly Promise<void>[]): Promise<void> {
  for (const one of await Promise.allSettled(running)) if (one.status === 'rejected') throw one.reason;
}

export const messageOf = (key: string, number: number): Message => ({
  id: `${key}-${number}`,
  data: Buffer.from(`${key} ${number}`),
  attributes: { sequence: String(number), sequenceKey: key },
  publishTime: new Date(0),
});

export const contextOf = (consumer: string): Context => ({
  consumer,
  source: 'projects/bench/subscriptions/bench',
  now: () => Date.now(),
  deadline: performance.now() + 600_000,
  signal: new AbortController().signal,
  log: silent,
});
