/**
 * Decides where a failed message waits before it is nacked.
 *
 * Up to `maxWaiting` messages wait without a handler's slot. Each further message keeps its slot, which slows the
 * receiver during an outage. A long delay that the handler requested says nothing about other messages, so such a
 * message is nacked early instead. If it returns before it is due, it waits again and its handler does not run.
 */
import { type Clock, sleep } from '../core/clock.ts';
import type { Log } from '../core/log.ts';

type Waiting = Readonly<{ id: string; deliveryAttempt?: number }>;

export type RetryWaits = Readonly<{
  /** Resolves when the message must be nacked. `askedMs` is the handler's requested delay, and `free` frees the slot. */
  wait(
    message: Waiting,
    pause: Readonly<{ pauseMs: number; askedMs: number }>,
    free: () => void,
  ): Promise<void>;
  /** Continues the wait of a message that was nacked early. Returns undefined if the handler may run. */
  resume(message: Waiting, free: () => void): Promise<void> | undefined;
}>;

type Options = Readonly<{
  clock: Clock;
  log: Log;
  maxWaiting: number;
  subscription: () => string;
  /** Ends every wait. */
  stop: AbortSignal;
}>;

/** The longest requested delay that may occupy a slot. */
const MAX_SLOT_DELAY_MS = 10_000;
/** A message that returns sooner shows that the subscription has no retry policy. */
const MIN_RETURN_MS = 1_000;
const MAX_REMEMBERED = 10_000;
const WARNING_INTERVAL_MS = 60_000;

export function retryWaits({ clock, log, maxWaiting, subscription, stop }: Options): RetryWaits {
  const returned = new Map<string, Readonly<{ atMs: number; dueMs: number }>>();
  let waitingAside = 0;
  let warnedMs = -Infinity;

  const warn = (): void => {
    if (clock.monotonic() - warnedMs < WARNING_INTERVAL_MS) return;
    warnedMs = clock.monotonic();
    log.warn(
      'Too many messages are waiting for a retry, so some are nacked early and use delivery attempts. ' +
        'Set "later: true" for the subscriber, or add retryLater to its handler.',
      { event: 'retry_returned_early', subscription: subscription(), maxWaiting },
    );
  };
  /** `slotMs` is how long the message may wait in its slot. */
  const waitUntil = async (id: string, dueMs: number, slotMs: number, free: () => void): Promise<void> => {
    const leftMs = dueMs - clock.monotonic();
    if (waitingAside < maxWaiting) {
      waitingAside += 1;
      free();
      await sleep(clock, leftMs, stop);
      waitingAside -= 1;
      return;
    }
    if (leftMs <= slotMs) return sleep(clock, leftMs, stop);
    warn();
    if (slotMs > 0) await sleep(clock, slotMs, stop);
    returned.set(id, { atMs: clock.monotonic(), dueMs });
    const [oldest = id] = returned.keys();
    if (returned.size > MAX_REMEMBERED) returned.delete(oldest);
  };

  return {
    wait: ({ id }, { pauseMs, askedMs }, free) =>
      waitUntil(id, clock.monotonic() + pauseMs, askedMs > MAX_SLOT_DELAY_MS ? 0 : Infinity, free),
    resume({ id, deliveryAttempt = 0 }, free) {
      const early = returned.get(id);
      returned.delete(id);
      if (early === undefined || early.dueMs <= clock.monotonic()) return undefined;
      if (clock.monotonic() - early.atMs >= MIN_RETURN_MS) return waitUntil(id, early.dueMs, 0, free);
      // Pub/Sub counts attempts only under a dead-letter policy, and quick nacks would use them up in seconds.
      return waitUntil(id, early.dueMs, deliveryAttempt > 0 ? Infinity : MIN_RETURN_MS, free);
    },
  };
}
