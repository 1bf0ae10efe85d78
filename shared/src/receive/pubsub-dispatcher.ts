/**
 * Runs the pull receiver's handler with limited concurrency, and acks or nacks each message.
 *
 * A failed message waits here during its backoff (nack-backoff.ts, retry-waits.ts) and is then nacked. It counts toward the
 * client's flow control meanwhile. Closing the receiver nacks it immediately.
 */
import type { Message as ClientMessage, Subscription } from '@google-cloud/pubsub';
import { RECEIVER_STATE_KEY, type ReceiverState } from '../core/batching.ts';
import { codeOf, textOf } from '../core/errors.ts';
import type { Handler } from '../core/handler.ts';
import { requestedDelayMs, type Outcome } from '../core/outcome.ts';
import { deliver, logOutcome } from './deliver.ts';
import type { FailedOutcome } from './nack-backoff.ts';
import { ackOrNack, subscriptionNameOf, toMessage } from './pubsub-message.ts';
import type { ReceiveSettings } from './pubsub-options.ts';
import { retryWaits } from './retry-waits.ts';
import { settle } from './settle.ts';
import { slotQueue } from './slot-queue.ts';

type Dispatcher = Readonly<{
  /** Queues a message for a handler's slot, or nacks it if the receiver is closing. */
  dispatch(clientMessage: ClientMessage): void;
  /** Nacks the messages whose handlers have not started. */
  nackQueued(): void;
  /** Resolves when the deliveries that have started so far are acked or nacked. */
  settled(): Promise<unknown>;
  /** The number of occupied slots. */
  running(): number;
  abortHandlers(): void;
}>;

type Lifecycle = Readonly<{
  /** True from the first call of `close`, which is before `stop` is aborted. */
  isClosing(): boolean;
  /** Ends every backoff. */
  stop: AbortSignal;
  close(): void;
}>;

/** How often a handler may return no outcome for one message before that counts as a bug. */
const MAX_MISSING_OUTCOMES = 3;

export function pubsubDispatcher(
  subscription: Subscription,
  handler: Handler,
  settings: ReceiveSettings,
  { isClosing, stop, close }: Lifecycle,
): Dispatcher {
  const { consumer, source, clock, log, handlerTimeout } = settings;
  const { concurrency, backoff, maxWaiting, maxExtensionMs } = settings;
  const queue = slotQueue<ClientMessage>(
    clock,
    maxExtensionMs,
    (clientMessage) => void ackOrNack(clientMessage, false, log),
  );
  /** Deliveries that have started and are not yet acked or nacked. */
  const inFlightDeliveries = new Set<Promise<void>>();
  let runningCount = 0;
  const handlerController = new AbortController();
  const waits = retryWaits({
    clock,
    log,
    maxWaiting,
    subscription: () => subscriptionNameOf(subscription),
    stop,
  });
  const receiverState: ReceiverState = { concurrency, closing: stop };
  const handlerWithReceiverState: Handler = (message, context) =>
    handler(message, Object.assign(context, { [RECEIVER_STATE_KEY]: receiverState }));

  /** Never rejects. */
  const runHandler = async (clientMessage: ClientMessage): Promise<Outcome> => {
    try {
      const message = toMessage(clientMessage, subscriptionNameOf(subscription), clock.now());
      return await deliver(handlerWithReceiverState, message, {
        consumer,
        clock,
        log,
        handlerTimeout,
        stop: handlerController.signal,
        isLastTry: backoff.noOutcomes(clientMessage.id) >= MAX_MISSING_OUTCOMES - 1,
        report: (outcome, tracedLog) => logOutcome(message, outcome, tracedLog),
        ...(source !== undefined && { source }),
      });
    } catch (error) {
      log.error('A delivery failed.', {
        messageId: clientMessage.id,
        code: codeOf(error),
        error: textOf(error),
      });
      return { kind: 'retry', error };
    }
  };
  /** Runs the handler and waits out the backoff after a failure. Returns whether to ack. */
  const attemptDelivery = async (clientMessage: ClientMessage, freeSlot: () => void): Promise<boolean> => {
    const leaseEndsMs = clock.monotonic() + maxExtensionMs;
    const outcome = await runHandler(clientMessage);
    if (settle(outcome) === 'ack') {
      backoff.forget(clientMessage.id);
      return true;
    }
    if (isClosing()) return false;
    const failedOutcome = toFailedOutcome(outcome);
    const pauseMs = backoff.failed(clientMessage.id, failedOutcome, leaseEndsMs - clock.monotonic());
    if (backoff.noOutcomes(clientMessage.id) >= MAX_MISSING_OUTCOMES) stopReceiver(clientMessage.id);
    else await waits.wait(clientMessage, { pauseMs, askedMs: requestedDelayMs(failedOutcome) }, freeSlot);
    return false;
  };
  const handleMessage = async (clientMessage: ClientMessage): Promise<void> => {
    let hasSlot = true;
    const freeSlot = (): void => {
      if (!hasSlot) return;
      hasSlot = false;
      runningCount -= 1;
      fillSlots();
    };
    runningCount += 1;
    const shouldAck = await (waits.resume(clientMessage, freeSlot)?.then(() => false) ??
      attemptDelivery(clientMessage, freeSlot));
    await ackOrNack(clientMessage, shouldAck, log);
    freeSlot();
  };
  const fillSlots = (): void => {
    while (runningCount < concurrency) {
      const next = queue.shift();
      if (next === undefined) return;
      const deliveryPromise = handleMessage(next).finally(() => inFlightDeliveries.delete(deliveryPromise));
      inFlightDeliveries.add(deliveryPromise);
    }
  };
  const dispatch = (clientMessage: ClientMessage): void => {
    if (isClosing()) return void ackOrNack(clientMessage, false, log);
    queue.push(clientMessage);
    fillSlots();
  };
  /** Stops the receiver, because the handler has a bug that would affect other messages too. */
  const stopReceiver = (messageId: string): void => {
    if (isClosing()) return;
    log.error(
      'The receiver stops because the handler returns nothing. Return an outcome, for example ack().',
      {
        event: 'receiver_stopped',
        code: 'NO_OUTCOME',
        subscription: subscriptionNameOf(subscription),
        messageId,
        attempts: MAX_MISSING_OUTCOMES,
      },
    );
    close();
  };

  return {
    dispatch,
    nackQueued: () => queue.evictAll(),
    settled: () => Promise.all(inFlightDeliveries),
    running: () => runningCount,
    abortHandlers: () => handlerController.abort(),
  };
}

/** `deliver` has already converted an ack with unpublished messages to a retry. */
const toFailedOutcome = (outcome: Outcome): FailedOutcome =>
  outcome.kind === 'ack' ? { kind: 'retry', error: undefined } : outcome;
