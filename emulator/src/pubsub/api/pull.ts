/**
 * Implements unary Pull. It returns the available messages immediately, or waits briefly for a first message. A
 * cancelled call consumes no messages: it stops waiting, and any message assigned to it is returned as if never
 * delivered.
 */
import type { Clock } from '../../time/clock.ts';
import { invalidArgument } from '../../edge/status.ts';
import { toReceivedMessage, type Consumer } from '../delivery/lease.ts';
import type { Registry } from '../registry-operations.ts';
import { detachedError, removeCall, notPullableError } from '../subscription-state.ts';
import type { ReceivedMessage, Subscription } from '../wire.ts';

export type PullRequest = Readonly<{ subscription: string; returnImmediately: boolean; maxMessages: number }>;
export type PullResponse = Readonly<{ receivedMessages: readonly ReceivedMessage[] }>;
export type PullCall = Readonly<{
  request: PullRequest;
  cancelled(): boolean;
  onCancelled(callback: () => void): void;
}>;

/**
 * How long a pull waits for a first message. It is short so that a client that polls an empty subscription stays
 * responsive. The real service guarantees no particular wait.
 */
const LONG_POLL_MS = 1000;
/** The service's own maximum. A larger `max_messages` is accepted but capped. */
export const MAX_MESSAGES = 1000;
/**
 * The maximum size of the data and attributes in a response. A single larger message is still delivered.
 *
 * gRPC clients accept 4 MiB by default, and Google's clients raise that limit only for the real service. This value
 * leaves space within 4 MiB for IDs, timestamps and attribute framing.
 */
export const MAX_RESPONSE_BYTES = 3_000_000;

export function pull(registry: Registry, clock: Clock, call: PullCall): Promise<PullResponse> {
  const { subscription, returnImmediately, maxMessages } = call.request;
  const state = registry.subscription(subscription);
  assertPullable(state.config());
  if (maxMessages <= 0) throw invalidArgument(`max_messages must be positive: ${maxMessages}`);
  return new Promise((resolve, reject) => {
    let isFinished = false;
    const finishPull = (): void => {
      isFinished = true;
      stopWaiting();
      removeCall(state, consumer);
    };
    const consumer: Consumer = {
      kind: 'pull',
      ackDeadlineSeconds: () => state.config().ackDeadlineSeconds,
      room: () =>
        isFinished
          ? undefined
          : {
              messages: Math.min(maxMessages, MAX_MESSAGES),
              bytes: MAX_RESPONSE_BYTES,
              oversize: true,
              oneOfAKey: false,
              turn: MAX_MESSAGES,
            },
      deliver(leases) {
        finishPull();
        if (call.cancelled()) state.delivery.takeBack(leases);
        resolve({ receivedMessages: leases.map(toReceivedMessage) });
      },
      released() {},
    };
    // The wait uses real time, so that it ends even if the clock is frozen.
    const stopWaiting = (clock.moves?.real ?? clock).after(LONG_POLL_MS, () => {
      finishPull();
      resolve({ receivedMessages: [] });
    });
    state.open.set(consumer, (error) => {
      finishPull();
      reject(error);
    });
    call.onCancelled(() => {
      if (!isFinished) finishPull();
      resolve({ receivedMessages: [] });
    });
    state.delivery.join(consumer);
    if (returnImmediately && !isFinished) {
      finishPull();
      resolve({ receivedMessages: [] });
    }
  });
}

/** Throws FAILED_PRECONDITION for a push subscription or a detached subscription. */
export function assertPullable(config: Subscription): void {
  assertAttached(config);
  if (config.pushConfig !== null) throw notPullableError();
}

/** Throws FAILED_PRECONDITION for a detached subscription. */
export function assertAttached({ detached }: Subscription): void {
  if (detached) throw detachedError();
}
