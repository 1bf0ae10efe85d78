/**
 * Deprecated root exports for in-order delivery.
 *
 * Their streams belong to the consumer, whichever subscription delivers a message, and an old repeat is acknowledged
 * as stale. `orderedDelivery` has other defaults for both, so a program that moves to it must set these two options.
 */
import type { Duration } from '../core/duration.ts';
import type { Handler, Middleware, SweepContext } from '../core/handler.ts';
import { callable, isObject, oneOf } from '../core/options.ts';
import { type OrderedDelivery, orderedDelivery } from '../order/in-order.ts';
import { type MemoryStreams, memoryStreams, type MemoryStreamsOptions } from '../order/memory.ts';
import type * as current from '../order/stream/options.ts';
import type { StreamAdmin, StreamStore } from '../order/stream/stream-store.ts';
import * as wakes from '../order/wake.ts';
import type { CounterStore } from '../sequence/counter-store.ts';
import * as sequence from '../sequence/sequencer.ts';
import type { TaskQueue } from '../tasks/task-queue.ts';
import { withRenamedOptions } from './rename.ts';

/** @deprecated Use `StreamStore & StreamAdmin` from `pubsub-guarantees/order`. */
export type OrderStore = StreamStore & StreamAdmin;

type KeyRef = Readonly<{ consumer: string; key: string }>;
type MemoryOrder = OrderStore &
  Readonly<{
    heldNumbers(ref: KeyRef): readonly number[];
    stateOf(ref: KeyRef): ReturnType<MemoryStreams['stateOf']>;
  }>;

/** @deprecated Use `memoryStreams` from `pubsub-guarantees/testing`. */
export function memoryOrder(options?: MemoryStreamsOptions): MemoryOrder {
  const store = memoryStreams(options);
  return {
    ...store,
    heldNumbers: (ref) => store.heldNumbers({ source: '', ...ref }),
    stateOf: (ref) => store.stateOf({ source: '', ...ref }),
  };
}

/** @deprecated Import it from `pubsub-guarantees/order`, where `policy` is the option `onGap`. */
export type GapOptions = current.GapOptions & Readonly<{ policy?: 'wait' | 'skip' }>;

/** @deprecated Use `StreamOptions` from `pubsub-guarantees/order`. */
export type InOrderOptions = Pick<
  current.StreamOptions,
  'clock' | 'lease' | 'start' | 'maxAhead' | 'deadLetters' | 'payloads' | 'newId'
> &
  Readonly<{
    retryMin?: Duration;
    retryMax?: Duration;
    maxAttempts?: number;
    poison?: 'halt' | 'skip';
    gaps?: GapOptions;
    maxRun?: number;
    wake?: (key: string, atMs: number) => void | Promise<void>;
  }>;

function consumerStreams(store: OrderStore, options: InOrderOptions): OrderedDelivery {
  isObject('options', options);
  const {
    clock,
    lease,
    start,
    maxAhead,
    deadLetters,
    payloads,
    newId,
    gaps,
    wake,
    poison = 'halt',
  } = options;
  oneOf('halt', 'skip')('poison', poison);
  if (wake !== undefined) callable('wake', wake);
  // `orderedDelivery` treats an undefined option as absent.
  return orderedDelivery(store, {
    clock,
    lease,
    start,
    maxAhead,
    deadLetters,
    payloads,
    newId,
    streamScope: 'consumer',
    onUnknownStale: 'ack',
    retry: { min: options.retryMin, max: options.retryMax, maxAttempts: options.maxAttempts },
    onPoison: poison === 'halt' ? 'block' : 'skip',
    onGap: gaps?.policy,
    gap: { timeout: gaps?.timeout, repair: gaps?.repair },
    pageSize: options.maxRun,
    wake: wake && (({ key }, atMs) => wake(key, atMs)),
  } as current.StreamOptions);
}

/**
 * @deprecated Use `orderedDelivery(store, { streamScope: 'consumer', onUnknownStale: 'ack' }).middleware` from
 * `pubsub-guarantees/order`.
 */
export function inOrder(store: OrderStore, options: InOrderOptions): Middleware {
  return consumerStreams(store, options).middleware;
}

/** @deprecated Use the result of `StreamSweep` from `pubsub-guarantees/order`: `ready` is `due`, `taken` is `done`. */
export type SweepResult = Readonly<{
  ready: number;
  taken: number;
  drained: number;
  failed: number;
  repaired: number;
  skipped: number;
}>;

/** @deprecated Use `orderedDelivery(store, options).sweep(next)` from `pubsub-guarantees/order`. */
export function sweepOrder(
  store: OrderStore,
  options: InOrderOptions,
  next: Handler,
): (context: SweepContext) => Promise<SweepResult> {
  const sweep = consumerStreams(store, options).sweep(next);
  return async (context) => {
    const { due, done, drained, failed, repaired, skipped } = await sweep(context);
    return { ready: due, taken: done, drained, failed, repaired, skipped };
  };
}

/** @deprecated Use `orderedDelivery(store, options).wake(next)` from `pubsub-guarantees/order`. */
export function wakeOrder(
  store: OrderStore,
  options: InOrderOptions,
  next: Handler,
): (key: string, context: SweepContext) => Promise<wakes.Woken> {
  const wake = consumerStreams(store, options).wake(next);
  return (key, context) => wake({ key }, context);
}

/** @deprecated Import it from `pubsub-guarantees/order`, where it also has a `source`. */
export type WakeCall = Omit<wakes.WakeCall, 'source'>;

/** @deprecated Import it from `pubsub-guarantees/order`. */
export function readWake(body: Uint8Array): WakeCall {
  const { consumer, key } = wakes.readWake(body);
  return { consumer, key };
}

/** @deprecated Import it from `pubsub-guarantees/order`, where `wake` takes a stream instead of a key. */
export type WakeTasks = Readonly<{
  wake(key: string, atMs: number): Promise<void>;
  settled(): Promise<void>;
}>;

/** @deprecated Import it from `pubsub-guarantees/order`. */
export function wakeTasks(queue: TaskQueue, options: wakes.WakeTasksOptions): WakeTasks {
  const tasks = wakes.wakeTasks(queue, options);
  return {
    ...tasks,
    wake: (key, atMs) => tasks.wake({ source: '', key }, atMs),
  };
}

/** @deprecated Import it from `pubsub-guarantees/sequence`, where `tries` is `maxAttempts`. */
export type SequencerOptions = sequence.SequencerOptions & Readonly<{ tries?: number }>;

/** @deprecated Import it from `pubsub-guarantees/sequence`. */
export const sequencer: (store: CounterStore, options?: SequencerOptions) => sequence.Sequencer =
  withRenamedOptions(sequence.sequencer, 1, { tries: 'maxAttempts' });
