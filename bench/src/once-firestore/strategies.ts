/**
 * Two deduplication strategies: the middleware, and the get-then-set transaction that most articles show. The
 * transaction marks a message as seen before the handler runs, so a crash in the handler silently loses the message.
 */
import type { Firestore } from '@google-cloud/firestore';
import { ack, type Context, compose, type Log, type Message } from 'pubsub-guarantees';
import { dedup } from 'pubsub-guarantees/dedup';
import { firestoreClaims } from 'pubsub-guarantees/dedup/firestore';

export type Delivery = Readonly<{
  /** The time from delivery to the start of the handler, or undefined if the handler did not run. */
  beforeMs: number | undefined;
  wholeMs: number;
  isDuplicate: boolean;
}>;

export type Way = (message: Message) => Promise<Delivery>;

const DELIVERY_MS = 60_000;
const [CONSUMER, SOURCE] = ['bench', 'projects/bench/subscriptions/bench'];

export const messageOf = (id: string): Message => ({
  id,
  data: Buffer.from('{"order":1}'),
  attributes: {},
  publishTime: new Date(),
});

/** Claims the message, runs the handler and completes the claim. */
export function claimed(firestore: Firestore, log: Log): Way {
  const started = new WeakMap<Message, number>();
  const handler = compose(
    async (message) => {
      started.set(message, performance.now());
      return ack();
    },
    [dedup(firestoreClaims(firestore))],
  );
  return async (message) => {
    const begun = performance.now();
    const context: Context = {
      consumer: CONSUMER,
      source: SOURCE,
      now: () => Date.now(),
      deadline: begun + DELIVERY_MS,
      signal: new AbortController().signal,
      log,
    };
    const outcome = await handler(message, context);
    const wholeMs = performance.now() - begun;
    if (outcome.kind !== 'ack') throw new Error(`${message.id}: ${outcome.kind}`, { cause: outcome.error });
    const start = started.get(message);
    const beforeMs = start === undefined ? undefined : start - begun;
    return { beforeMs, wholeMs, isDuplicate: outcome.reason === 'duplicate' };
  };
}

/** Gets and sets a marker in a transaction, then runs the handler. Nothing is written afterwards. */
export function getThenSet(firestore: Firestore): Way {
  const seen = firestore.collection('seen-messages');
  const handler = async (): Promise<number> => performance.now();
  return async (message) => {
    const begun = performance.now();
    const document = seen.doc(message.id);
    const isDuplicate = await firestore.runTransaction(async (transaction) => {
      if ((await transaction.get(document)).exists) return true;
      transaction.set(document, { consumer: CONSUMER, seenAt: new Date() });
      return false;
    });
    const beforeMs = isDuplicate ? undefined : (await handler()) - begun;
    return { beforeMs, wholeMs: performance.now() - begun, isDuplicate };
  };
}
