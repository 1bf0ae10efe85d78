/**
 * Consumes one key's backlog with the given ordering strategy, and reports the deliveries and elapsed time. Throws if a
 * message is missing, and throws `OutOfOrder` if a message runs out of order.
 */
import { setTimeout as wait } from 'node:timers/promises';
import { ack, compose, type Middleware, TransientError } from 'pubsub-guarantees';
import { pulled, type Receiving } from './receiving.ts';
import { waitingStream } from './stream.ts';
import type { Way } from './strategies.ts';
import type { World } from './clients.ts';

export type Consumed = Readonly<{
  /** The time from the first delivery until the last handler returns. */
  elapsedMs: number;
  perSecond: number;
  deliveriesPerMessage: number;
  /** The peak number of concurrent deliveries. */
  outstanding: number;
  /** The number of messages handled. It is below the total if the time limit ended the run. */
  handled: number;
}>;

export type ConsumeOptions = Readonly<{
  /** Every nth message fails once. */
  failEvery?: number;
  /** The handler's work for each message. Default: none. */
  work?: (number: number) => Promise<void>;
  /** Stops the run after this time and reports partial results. By default, the run throws after 120 s. */
  limitMs?: number;
  /** How messages are received. Default: streaming pull. */
  receiving?: Receiving;
}>;

export class OutOfOrder extends Error {}

const LIMIT_MS = 120_000;
/** The run is considered finished after this long without a delivery. */
const QUIET_MS = 100;

export async function consume(
  world: World,
  way: Way,
  order: readonly number[],
  { failEvery = Number.POSITIVE_INFINITY, work, limitMs, receiving = pulled }: ConsumeOptions = {},
): Promise<Consumed> {
  const { subscription } = await waitingStream(world, order, way.isOrdered);
  const started = way.start(world);
  const done = Promise.withResolvers<void>();
  const failed = new Set<number>();
  let [handled, deliveries, firstAt, lastAt, latestAt] = [0, 0, 0, 0, 0];
  let [inFlight, outstanding] = [0, 0];
  const counting: Middleware = (next) => async (message, context) => {
    latestAt = performance.now();
    if (deliveries === 0) firstAt = latestAt;
    deliveries += 1;
    inFlight += 1;
    outstanding = Math.max(outstanding, inFlight);
    try {
      return await next(message, context);
    } finally {
      inFlight -= 1;
    }
  };
  const handler = compose(
    async (message) => {
      const number = Number(message.attributes['sequence']);
      if (number % failEvery === 0 && !failed.has(number)) {
        failed.add(number);
        throw new TransientError('BENCH', 'this one fails once');
      }
      // A message runs twice only after a lost lease, which is not expected here.
      if (number !== handled + 1) done.reject(new OutOfOrder(`${way.name}: ${number} ran after ${handled}`));
      await work?.(number);
      handled = number;
      lastAt = performance.now();
      if (handled === order.length) done.resolve();
      return ack();
    },
    [counting, started.middleware],
  );
  const receiver = await receiving.start(subscription, handler);
  const over = new AbortController();
  const late = wait(limitMs ?? LIMIT_MS, 'late', { signal: over.signal }).catch(() => 'late');
  try {
    const ended = await Promise.race([done.promise, late]);
    if (ended === 'late' && limitMs === undefined) {
      throw new Error(`${way.name}: ${handled} of ${order.length} after ${LIMIT_MS / 1_000} s`);
    }
    if (ended === 'late') lastAt = performance.now();
    else while (performance.now() - latestAt < QUIET_MS) await wait(QUIET_MS / 4);
  } finally {
    over.abort();
    await receiver.close();
    await started.stop();
  }
  const elapsedMs = lastAt - firstAt;
  return {
    elapsedMs,
    perSecond: (handled / elapsedMs) * 1_000,
    deliveriesPerMessage: deliveries / order.length,
    outstanding,
    handled,
  };
}
