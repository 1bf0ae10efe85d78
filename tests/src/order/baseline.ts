/**
 * The baseline for comparison with ordered delivery: a consumer that nacks every early message. Also simulates a
 * subscription that delivers outstanding messages in random order.
 */
import { TransientError } from '#shared/core/errors.ts';
import { compose } from '#shared/core/compose.ts';
import type { Middleware } from '#shared/core/handler.ts';
import { ack, retry } from '#shared/core/outcome.ts';
import { type VirtualClock, virtualClock } from '#shared/testing/virtual-clock.ts';
import { CONSUMER, messageOf } from './bench.ts';
import { randomFrom } from '#shared/testing/engine/random.ts';
import { contextFor } from './schedule.ts';

/** Tracks the next sequence number and nacks every later message. */
export function refusingGate(): Middleware {
  let next = 1;
  return (handler) => async (message, context) => {
    const number = Number(message.attributes.sequence);
    if (number < next) return ack('stale');
    if (number > next) return retry(new TransientError('AHEAD', 'not its turn'));
    const outcome = await handler(message, context);
    if (outcome.kind === 'ack') next += 1;
    return outcome;
  };
}

type Delivered = Readonly<{ ran: readonly number[]; deliveries: number }>;

export async function deliverAll(
  gate: Middleware,
  count: number,
  options: Readonly<{ seed: number; missing?: number; limit?: number; clock?: VirtualClock }>,
): Promise<Delivered> {
  const { seed, missing, limit = Infinity, clock = virtualClock() } = options;
  const random = randomFrom(seed);
  const ran: number[] = [];
  const chain = compose(
    async (message) => {
      ran.push(Number(message.attributes.sequence));
      return ack();
    },
    [gate],
  );
  const outstanding = Array.from({ length: count }, (_, index) => index + 1).filter((one) => one !== missing);
  let deliveries = 0;
  while (outstanding.length > 0 && deliveries < limit) {
    const place = random.upTo(outstanding.length);
    deliveries += 1;
    const outcome = await chain(messageOf(outstanding[place] ?? 0), contextFor(clock, 60_000, CONSUMER));
    if (outcome.kind === 'ack') outstanding.splice(place, 1);
  }
  return { ran, deliveries };
}
