/**
 * Spreads one stream's messages over many instances, as a push subscription does. Each instance has its own middleware,
 * and the instances share only the store.
 */
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { ack, compose, type Handler, type Middleware } from 'pubsub-guarantees';
import { all, contextOf, messageOf } from '../order-cost/streams.ts';

export type Spread = Readonly<{
  instances: number;
  /** Deliveries in flight at each instance. */
  outstanding: number;
  messages: number;
  /** The publish rate. By default, the next message is sent as soon as an instance is free. */
  perSecond?: number;
}>;

export type Figures = Readonly<{
  perSecond: number;
  /** The p99 time from a message's publish to the start of its handler. */
  p99Ms: number;
}>;

/** Rejects if a delivery is not acknowledged, or if a sequence number runs twice, out of order or never. */
export async function spreadOver(newStage: () => Middleware, spread: Spread): Promise<Figures> {
  const { instances, outstanding, messages, perSecond } = spread;
  const consumer = `bench-${randomUUID()}`;
  const queue = Array.from({ length: messages }, (_, index) => index + 1).entries();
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
