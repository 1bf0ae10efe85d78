/**
 * Measures how long it takes to drain the messages held behind a gap, from the delivery of the missing message to the
 * start of the last handler. The time is linear in the number of held messages.
 */
import { ack, type Handler, silent, systemClock } from 'pubsub-guarantees';
import { orderedDelivery } from 'pubsub-guarantees/order';
import { deliver } from 'pubsub-guarantees/receive';
import { firestoreStreams } from 'pubsub-guarantees/order/firestore';
import { heldStream, messageOf } from './held-stream.ts';
import { CONSUMER } from './receiving.ts';
import type { World } from './clients.ts';

export type Closing = Readonly<{ waiting: number; p50: number; p99: number; perMessageMs: number }>;

/**
 * The handler timeout. A delivery may spend half of it on held messages, which is enough for the largest backlog in
 * this benchmark.
 */
const TIMEOUT = '590s';

export async function closings(world: World, waiting: number, rounds: number): Promise<Closing> {
  const times: number[] = [];
  for (let round = 0; round < rounds; round += 1) times.push(await closing(world, waiting));
  const sorted = times.toSorted((a, b) => a - b);
  const at = (share: number): number =>
    sorted[Math.min(Math.floor(sorted.length * share), sorted.length - 1)] ?? Number.NaN;
  const p50 = at(0.5);
  return { waiting, p50, p99: at(0.99), perMessageMs: p50 / waiting };
}

async function closing({ firestore }: World, waiting: number): Promise<number> {
  const store = firestoreStreams(firestore);
  const key = await heldStream(store, waiting);
  let last = 0;
  let lastAt = 0;
  const next: Handler = async (message) => {
    const number = Number(message.attributes['sequence']);
    if (number !== last + 1) throw new Error(`${number} ran after ${last}`);
    [last, lastAt] = [number, performance.now()];
    return ack();
  };
  const handler = orderedDelivery(store).middleware(next);
  const begun = performance.now();
  const options = { consumer: CONSUMER, clock: systemClock(), log: silent, handlerTimeout: TIMEOUT } as const;
  const outcome = await deliver(handler, messageOf(key, 1), options);
  if (outcome.kind !== 'ack' || last !== waiting + 1) {
    throw new Error(`of ${waiting + 1} messages ${last} ran, and the delivery ended as ${outcome.kind}`);
  }
  return lastAt - begun;
}
