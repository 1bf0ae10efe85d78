/**
 * Decides where a failed message waits before it is nacked.
 *
 * Up to `maxWaiting` messages wait without a handler's slot. Each further message keeps its slot, which slows the
 * receiver during an outage. A long delay that the handler requested says nothing about other messages, so such a
 * message is nacked early instead. If it returns before it is due, it waits again and its handler does not run.
 */
import { type Clock, sleep } from '../core/clock.ts';
import type { Log } from '../core/log.ts';

type WaitingMessage = Readonly<{ id: string; deliveryAttempt?: number }>;

export type RetryWaits = Readonly<{
  /** Resolves when the message must be nacked. `askedMs` is the handler's requested delay, and `releaseSlot` frees the slot. */
  wait(
    message: WaitingMessage,
    pause: Readonly<{ pauseMs: number; askedMs: number }>,
    releaseSlot: () => void,
  ): Promise<void>;
  /** Continues the wait of a message that was nacked early. Returns undefined if the handler may run. */
  resume(message: WaitingMessage, releaseSlot: () => void): Promise<void> | undefined;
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
const MIN_REDELIVERY_MS = 1_000;
const MAX_TRACKED_MESSAGES = 10_000;
const WARNING_INTERVAL_MS = 60_000;

export function retryWaits({ clock, log, maxWaiting, subscription, stop }: Options): RetryWaits {
  const earlyNacksById = new Map<string, Readonly<{ atMs: number; dueMs: number }>>();
  let slotlessWaitCount = 0;
  let lastWarningMs = -Infinity;

  const warnOfEarlyNacks = (): void => {
    if (clock.monotonic() - lastWarningMs < WARNING_INTERVAL_MS) return;
    lastWarningMs = clock.monotonic();
    log.warn(
      'Too many messages are waiting for a retry, so some are nacked early and use delivery attempts. ' +
        'Set "later: true" for the subscriber, or add retryLater to its handler.',
      { event: 'retry_returned_early', subscription: subscription(), maxWaiting },
    );
  };
  /** `maxWaitInSlotMs` is how long the message may wait in its slot. */
  const waitUntil = async (
    id: string,
    dueMs: number,
    maxWaitInSlotMs: number,
    releaseSlot: () => void,
  ): Promise<void> => {
    const remainingMs = dueMs - clock.monotonic();
    if (slotlessWaitCount < maxWaiting) {
      slotlessWaitCount += 1;
      releaseSlot();
      await sleep(clock, remainingMs, stop);
      slotlessWaitCount -= 1;
      return;
    }
    if (remainingMs <= maxWaitInSlotMs) return sleep(clock, remainingMs, stop);
    warnOfEarlyNacks();
    if (maxWaitInSlotMs > 0) await sleep(clock, maxWaitInSlotMs, stop);
    earlyNacksById.set(id, { atMs: clock.monotonic(), dueMs });
    const [oldestId = id] = earlyNacksById.keys();
    if (earlyNacksById.size > MAX_TRACKED_MESSAGES) earlyNacksById.delete(oldestId);
  };

  return {
    wait: ({ id }, { pauseMs, askedMs }, releaseSlot) =>
      waitUntil(id, clock.monotonic() + pauseMs, askedMs > MAX_SLOT_DELAY_MS ? 0 : Infinity, releaseSlot),
    resume({ id, deliveryAttempt = 0 }, releaseSlot) {
      const earlyNack = earlyNacksById.get(id);
      earlyNacksById.delete(id);
      if (earlyNack === undefined || earlyNack.dueMs <= clock.monotonic()) return undefined;
      if (clock.monotonic() - earlyNack.atMs >= MIN_REDELIVERY_MS)
        return waitUntil(id, earlyNack.dueMs, 0, releaseSlot);
      // Pub/Sub counts attempts only under a dead-letter policy, and quick nacks would use them up in seconds.
      return waitUntil(id, earlyNack.dueMs, deliveryAttempt > 0 ? Infinity : MIN_REDELIVERY_MS, releaseSlot);
    },
  };
}
