/**
 * One stream whose messages are spread over many instances, as a push subscription spreads them over a function. Each
 * instance has a stage of its own and shares nothing with the others but the store.
 */
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { ack, compose, type Handler, type Middleware } from 'pubsub-guarantees';
import { all, contextOf, messageOf, shuffled } from '../order-cost/streams.ts';

export type Spread = Readonly<{
  instances: number;
  /** Deliveries in flight at each instance. */
  outstanding: number;
  messages: number;
  /** How many places late a message may come; by default all come in turn. */
  window?: number;
  /** Without it, the publisher sends the next message as soon as an instance can take it. */
  perSecond?: number;
}>;

export type Figures = Readonly<{
  perSecond: number;
  /** From the publish of a message to the start of its handler. */
  p99Ms: number;
}>;

/** Rejects where the stage refuses a delivery, or runs a number twice, out of turn or not at all. */
export async function spreadOver(newStage: () => Middleware, spread: Spread): Promise<Figures> {
  const { instances, outstanding, messages, window = 0, perSecond } = spread;
  const consumer = `bench-${randomUUID()}`;
  const queue = shuffled(messages, window).entries();
  const publishedAt = new Map<number, number>();
  const runs: { number: number; waitMs: number }[] = [];
  const record: Handler = async ({ attributes }) => {
    const number = Number(attributes['sequence']);
    runs.push({ number, waitMs: performance.now() - (publishedAt.get(number) ?? NaN) });
    return ack();
  };
  const begun = performance.now();
  const deliver = async (handler: Handler): Promise<void> => {
    for (const [place, number] of queue) {
      const at = perSecond === undefined ? performance.now() : begun + (place * 1_000) / perSecond;
      publishedAt.set(number, at);
      const earlyMs = at - performance.now();
      if (earlyMs > 0) await sleep(earlyMs);
      const outcome = await handler(messageOf('hot', number), contextOf(consumer));
      if (outcome.kind !== 'ack') throw new Error(`the stage refused ${number}`, { cause: outcome.error });
    }
  };
  const handlers = Array.from({ length: instances }, () => compose(record, [newStage()]));
  await all(Array.from({ length: outstanding }, () => handlers.map(deliver)).flat());
  const seconds = (performance.now() - begun) / 1_000;
  if (runs.length !== messages || runs.some(({ number }, index) => number !== index + 1)) {
    throw new Error(`of ${messages} numbers these ran: ${runs.map(({ number }) => number).join(', ')}`);
  }
  const waits = runs.map(({ waitMs }) => waitMs).toSorted((left, right) => left - right);
  return { perSecond: messages / seconds, p99Ms: waits[Math.ceil(messages * 0.99) - 1] ?? NaN };
}
