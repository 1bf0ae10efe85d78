/**
 * Creates an idle stream whose first message is missing and whose later messages are all held, as after hours without a
 * consumer.
 *
 * The middleware first writes the held messages to an in-memory store. They are then copied to the real store, hundreds
 * per commit. Delivering them individually would produce the same documents but take minutes.
 */
import { randomUUID } from 'node:crypto';
import { ack, type Context, type Message, silent, systemClock } from 'pubsub-guarantees';
import { orderedDelivery, type StreamRef, type StreamStore } from 'pubsub-guarantees/order';
import { memoryStreams } from 'pubsub-guarantees/testing';
import { inLanes } from '../messages.ts';
import { CONSUMER } from './receiving.ts';

/** The number of held messages per commit. Each commit also writes the stream's document. */
const BATCH = 400;
/** The number of messages per in-memory store. Using several stores keeps each store's list of held messages short. */
const PART = 500;
const SOURCE = 'projects/bench/subscriptions/held';

export const messageOf = (key: string, number: number): Message => ({
  id: `${number}`,
  data: Buffer.from('{"order":17,"state":"paid"}'),
  attributes: { sequence: String(number), sequenceKey: key },
  publishTime: new Date(),
  subscription: SOURCE,
});

export const refOf = (key: string): StreamRef => ({ consumer: CONSUMER, source: SOURCE, key });

/**
 * Creates a stream in which messages 2 to `waiting` + 1 are held because message 1 is missing. Returns the stream's
 * key.
 */
export async function heldStream(store: StreamStore, waiting: number): Promise<string> {
  const ref = refOf(randomUUID());
  let [version, held]: [string | undefined, number] = [undefined, 0];
  for (let from = 2; from <= waiting + 1; from += PART) {
    const numbers = Array.from({ length: Math.min(PART, waiting + 2 - from) }, (_, index) => from + index);
    const memory = { ...memoryStreams({ clock: systemClock() }), holdsInline: false };
    const hold = orderedDelivery(memory, { maxAhead: waiting + 1 }).middleware(async () => ack());
    await inLanes(numbers, PART, () => async (number) => {
      const outcome = await hold(messageOf(ref.key, number), contextOf());
      if (outcome.kind !== 'ack' || outcome.reason !== 'held') throw new Error(`${number} was not held`);
    });
    const { state } = await memory.read(ref);
    if (state === undefined) throw new Error('nothing was held');
    const all = await memory.held(ref, 1, PART);
    for (let at = 0; at < all.length; at += BATCH) {
      const create = all.slice(at, at + BATCH);
      held += create.length;
      const patch = { held, commit: randomUUID() };
      version = await store.commit(ref, { version, state }, { patch, create });
      if (version === undefined) throw new Error('the stream changed');
    }
  }
  return ref.key;
}

const contextOf = (limitMs = 600_000): Context => ({
  consumer: CONSUMER,
  source: SOURCE,
  now: Date.now,
  deadline: performance.now() + limitMs,
  signal: new AbortController().signal,
  log: silent,
});
