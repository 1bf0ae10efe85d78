/** Models Firestore's capacity. It performs calls in order of arrival, even if the caller has stopped waiting. */
import { type Clock, sleep } from '../../../shared/src/core/clock.ts';
import { storeUnavailable } from '../../../shared/src/core/errors.ts';
import type { Random } from '../../../shared/src/testing/engine/random.ts';
import { isWithin, type Period } from './incidents.ts';
import { REDUCED, type Scale } from './scale.ts';

export type StoreLimit = Readonly<{ callsPerSecond: number; whenBusy: 'queues' | 'rejects' }>;

/** Runs `apply` when the store reaches the call. A call for several documents counts once for each of them. */
export type StoreCall = (<Value>(apply: () => Value | Promise<Value>, documents?: number) => Promise<Value>) &
  Readonly<{
    /** Adds work that delays the later calls (document-bytes.ts). Absent if the store's capacity is not modeled. */
    addCalls?: (calls: number) => void;
  }>;

/** The latency of an idle Google service. */
export const LATENCY_MS = 15;
/** A store that rejects calls still has a short queue. */
const MAX_QUEUE_MS = 500;
/** Google's client retries a rejected call with jitter, until its own deadline. */
const CLIENT = { deadlineMs: 60_000, firstBackoffMs: 100, backoffFactor: 1.3 };

export function limitedStore(
  clock: Clock,
  random: Random,
  limit: StoreLimit,
  scale: Scale = REDUCED,
  outage?: Period,
): StoreCall {
  let idleAtMs = 0;
  const queueMs = (): number => Math.max(0, idleAtMs - clock.monotonic());
  const isRejecting = (): boolean =>
    (outage !== undefined && isWithin(outage, clock.monotonic() / 1_000)) ||
    (limit.whenBusy === 'rejects' && queueMs() > MAX_QUEUE_MS);
  const addCalls = (calls: number): void => {
    idleAtMs = clock.monotonic() + queueMs() + (calls * 1_000) / scale.load(limit.callsPerSecond);
  };

  const call: StoreCall = async (apply, documents = 1) => {
    const deadlineMs = clock.monotonic() + CLIENT.deadlineMs;
    for (let retries = 0; isRejecting(); retries += 1) {
      await sleep(clock, LATENCY_MS + random.upTo(CLIENT.firstBackoffMs * CLIENT.backoffFactor ** retries));
      if (clock.monotonic() >= deadlineMs) throw storeUnavailable('The store rejected every attempt.');
    }
    if (idleAtMs > deadlineMs) {
      await sleep(clock, deadlineMs - clock.monotonic());
      throw storeUnavailable("The client's deadline passed while the call was queued.");
    }
    const waitMs = queueMs();
    addCalls(documents);
    await sleep(clock, waitMs + LATENCY_MS);
    return apply();
  };
  return Object.assign(call, { addCalls });
}
