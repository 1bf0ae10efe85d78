/**
 * The plan of a simulation, and the context of its deliveries.
 */
import type { Context } from '#shared/core/handler.ts';
import { silent } from '#shared/core/log.ts';
import type { VirtualClock } from '#shared/testing/virtual-clock.ts';
import type { StreamRef } from '#shared/order/stream-store.ts';
import type { TrafficPlan } from './traffic.ts';

export type Schedule = TrafficPlan &
  Readonly<{
    seed: number;
    workers: number;
    /** Share of store calls that go wrong while faults are on. */
    faultRate: number;
    onPoison: 'block' | 'skip';
    /** Whether an operator looks after streams that are blocked. */
    operated: boolean;
    onGap: 'wait' | 'skip';
    /** Whether the outbox still has what was dropped. */
    repairs: boolean;
    /** Whether held messages wait in the payload store. */
    large: boolean;
    /** Whether wake-ups come, so that not all is left to the sweep. */
    woken: boolean;
    /** Messages are published in random order over this time. */
    spreadMs: number;
    /**
     * Otherwise the first message of each number comes at once and in order, and only repeats and copies are spread.
     */
    inTurn: boolean;
    /** The share of processes that use `fastHold` (default: none). */
    fastHold?: number;
    /** Whether the handler forwards in batch requests, as the `fifo` function does. */
    forwards?: boolean;
    /** Where processes die more often than elsewhere. */
    crashSite?: string;
  }>;

/** Many processes get copies of the same numbers while the stream moves. */
export const RACING = {
  fastHold: 1,
  workers: 6,
  keys: 1,
  numbers: 12,
  duplicates: 0.6,
  fatal: 0,
  dropped: 0,
  large: false,
  spreadMs: 2_000,
  inTurn: false,
} as const satisfies Partial<Schedule>;

export const CONSUMER = 'simulated';
export const SOURCE = 'sub';
export const refOf = (key: string): StreamRef => ({ consumer: CONSUMER, source: SOURCE, key });
/** More than the counted failures of a message that succeeds in the end: of at most five, the last three. */
export const MAX_ATTEMPTS = 4;
/** One error for all: each new one would cost a stack trace. */
const OVER = new Error('the time of the delivery is over');
export function contextFor(clock: VirtualClock, limitMs: number, consumer = CONSUMER): Context {
  const controller = new AbortController();
  const deadline = clock.monotonic() + limitMs;
  clock.after(limitMs, () => controller.abort(OVER));
  return {
    consumer,
    source: SOURCE,
    now: clock.now,
    deadline,
    signal: controller.signal,
    log: silent,
  };
}
