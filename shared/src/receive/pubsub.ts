/**
 * The pull receiver, which runs a handler for the messages of a subscription and acks or nacks every one of them.
 *
 * Google's client extends the ack deadlines of messages in flight. After a crash they expire, and the messages are
 * redelivered. If Pub/Sub rejects an ack, that is logged and the message is redelivered too.
 *
 * A failed message waits here during its backoff (pauses.ts, retry-waits.ts) and is then nacked. It counts toward the
 * client's flow control meanwhile. Closing the receiver nacks it immediately.
 */
import {
  Duration as ClientDuration,
  type Message as ClientMessage,
  type Subscription,
} from '@google-cloud/pubsub';
import { RECEIVER, type ReceiverState } from '../core/batching.ts';
import { type Clock, sleep, systemClock } from '../core/clock.ts';
import { type Duration, toMilliseconds } from '../core/duration.ts';
import { codeOf, ConfigError, textOf } from '../core/errors.ts';
import { guardedPubsub } from '../google/client.ts';
import type { Handler } from '../core/handler.ts';
import { type Log, consoleLog, fullConsoleLog } from '../core/log.ts';
import { askedPauseMs, type Outcome } from '../core/outcome.ts';
import {
  callable,
  checkAtMost,
  checkOptions,
  clock as aClock,
  duration,
  durationFrom,
  flag,
  isObject,
  log as aLog,
  name,
  port,
  required,
  RETRY_SHAPE,
  type RetryPauses,
  type Shape,
  objectOf,
  whole,
} from '../core/options.ts';
import { checkEmulator, checkNode, emulatorOf, textWithAdvice } from '../google/pubsub-start.ts';
import { drainAndClose } from '../google/pubsub-versions.ts';
import { checkTimeout } from './check-timeout.ts';
import { deliver, logOutcome } from './deliver.ts';
import { drainOnSigterm } from '../async/drain-on-sigterm.ts';
import { withTimeLimit } from '../async/time-limit.ts';
import { type Failed, growingPauses } from './pauses.ts';
import { answer, codeOfClient, nameOf, toMessage } from './pubsub-message.ts';
import { retryWaits } from './retry-waits.ts';
import { settle } from './settle.ts';
import { slotQueue } from './slot-queue.ts';

export { subscriptionWindows } from './pubsub-timeouts.ts';

export type ReceiveOptions = Readonly<{
  /** The name of your subscriber. Each consumer has its own stored records. */
  consumer: string;
  /** The name that scopes stored records, together with `consumer`. Default: the subscription's full name. */
  source?: string;
  /** Default: the system clock. */
  clock?: Clock;
  /** Receives a line at startup and one for each failed delivery. Default: JSON lines on standard error. */
  log?: Log;
  /**
   * How long a handler may run (default `60s`, at most `maxExtension`). It must be more than the `minimumHandlerTime`
   * of `dedup` or `inbox`.
   */
  handlerTimeout?: Duration;
  /** How many handlers run at once (default 100, at least 1). */
  concurrency?: number;
  /**
   * The backoff before a failed message is nacked (default `100ms` to `60s`). It doubles after each consecutive
   * failure, and a handler can ask for a longer delay. The subscription's own retry policy adds to it.
   */
  retry?: RetryPauses;
  /**
   * How many failed messages can wait in backoff without reducing `concurrency` (default half of `concurrency`, at
   * least 0). Each further failed message occupies a handler's slot while it waits. If the handler requested a delay
   * of more than ten seconds, the message is nacked early instead.
   */
  maxWaiting?: number;
  /**
   * How long a message's ack deadline is extended after its handler starts (default `60m`, at least `handlerTimeout`).
   * A message can wait equally long for a free handler, and is then nacked.
   */
  maxExtension?: Duration;
  /** How long `close` waits for running handlers before it aborts their signals (default `30s`, at least `0s`). */
  closeTimeout?: Duration;
  /**
   * Closes the receiver on SIGTERM and SIGINT (default true). The process then exits, unless you have your own
   * SIGTERM listener. If you listen for SIGINT, the receiver ignores that signal.
   * Keep `closeTimeout` below your platform's grace period, which is 10 s on Cloud Run.
   */
  drainOnSigterm?: boolean;
  /**
   * How long to wait before reconnecting after a fatal error, such as a missing subscription or a denied permission
   * (default `5s`, at least `0s`).
   */
  reopenAfter?: Duration;
}>;

/** A pull subscriber that is running. */
export type Receiver = Readonly<{
  /**
   * Stops pulling, waits for running handlers and nacks the other messages. It resolves within four seconds after
   * `closeTimeout`, even if Pub/Sub is down. It never rejects, and you can call it more than once.
   */
  close(): Promise<void>;
}>;

/**
 * Pulls messages from `subscription` and runs `handler` for each. The receiver overwrites the subscription object's
 * options, but does not close its Pub/Sub client.
 *
 * Throws ConfigError if an option is invalid, and `SUBSCRIPTION_IN_USE` if the subscription object already has a
 * message listener. With two listeners, the first ack would settle a message for both.
 *
 * @example
 * const receiver = receive(pubsub.subscription('orders-sub'), handler, {
 *   consumer: 'billing',
 *   retry: { min: '1s', max: '5m' },
 * });
 */
export function receive(subscription: Subscription, handler: Handler, options: ReceiveOptions): Receiver {
  checkNode();
  port(['on', 'setOptions', 'close'], 'a Subscription object, for example pubsub.subscription(name)')(
    'subscription',
    subscription,
  );
  isObject('subscription.pubsub', subscription.pubsub);
  callable('handler', handler);
  checkOptions<ReceiveOptions>(options, RECEIVE_SHAPE);
  const {
    clock = systemClock(),
    log = consoleLog(),
    handlerTimeout = '60s',
    concurrency = 100,
    consumer,
    source,
  } = options;
  const { maxExtension = '60m', closeTimeout = '30s', reopenAfter = '5s', retry = {} } = options;
  const { drainOnSigterm: drains = true } = options;
  const closeTimeoutMs = toMilliseconds(closeTimeout, 'closeTimeout');
  const reopenMs = toMilliseconds(reopenAfter, 'reopenAfter');
  const maxExtensionMs = toMilliseconds(maxExtension, 'maxExtension');
  const timeoutMs = checkTimeout(handler, handlerTimeout);
  checkAtMost(
    { path: 'handlerTimeout', given: options.handlerTimeout, standard: handlerTimeout },
    { path: 'maxExtension', given: options.maxExtension, standard: maxExtension },
    'messages would be redelivered while their handler is running',
  );
  const maxWaiting = options.maxWaiting ?? Math.ceil(concurrency / 2);
  const pauses = growingPauses(retry, maxExtensionMs - timeoutMs);
  if (subscription.listenerCount('message') > 0) {
    const text = `${subscription.name} already has a message listener. Give each receiver its own Subscription object.`;
    throw new ConfigError('SUBSCRIPTION_IN_USE', text);
  }

  const waiting = slotQueue<ClientMessage>(
    clock,
    maxExtensionMs,
    (received) => void answer(received, false, log),
  );
  /** Deliveries that have started and are not yet acked or nacked. */
  const begun = new Set<Promise<void>>();
  let running = 0;
  const stop = new AbortController();
  const handlerStop = new AbortController();
  const waits = retryWaits({
    clock,
    log,
    maxWaiting,
    subscription: () => nameOf(subscription),
    stop: stop.signal,
  });
  let closing: Promise<void> | undefined;
  const state: ReceiverState = { concurrency, closing: stop.signal };
  const withState: Handler = (message, context) =>
    handler(message, Object.assign(context, { [RECEIVER]: state }));

  /** Never rejects. */
  const outcomeFor = async (received: ClientMessage): Promise<Outcome> => {
    try {
      const message = toMessage(received, nameOf(subscription), clock.now());
      return await deliver(withState, message, {
        consumer,
        clock,
        log,
        handlerTimeout,
        stop: handlerStop.signal,
        isLastTry: pauses.noOutcomes(received.id) >= MOST_NO_OUTCOMES - 1,
        report: (outcome, traced) => logOutcome(message, outcome, traced),
        ...(source !== undefined && { source }),
      });
    } catch (error) {
      log.error('A delivery failed.', { messageId: received.id, code: codeOf(error), error: textOf(error) });
      return { kind: 'retry', error };
    }
  };
  /** Runs the handler and waits out the backoff after a failure. Returns whether to ack. */
  const attempt = async (received: ClientMessage, free: () => void): Promise<boolean> => {
    const leaseEndsMs = clock.monotonic() + maxExtensionMs;
    const outcome = await outcomeFor(received);
    if (settle(outcome) === 'ack') {
      pauses.forget(received.id);
      return true;
    }
    if (closing !== undefined) return false;
    const failed = asFailed(outcome);
    const pauseMs = pauses.failed(received.id, failed, leaseEndsMs - clock.monotonic());
    if (pauses.noOutcomes(received.id) >= MOST_NO_OUTCOMES) stopFor(received.id);
    else await waits.wait(received, { pauseMs, askedMs: askedPauseMs(failed) }, free);
    return false;
  };
  const handle = async (received: ClientMessage): Promise<void> => {
    let hasPlace = true;
    const free = (): void => {
      if (!hasPlace) return;
      hasPlace = false;
      running -= 1;
      fill();
    };
    running += 1;
    const isDone = await (waits.resume(received, free)?.then(() => false) ?? attempt(received, free));
    await answer(received, isDone, log);
    free();
  };
  const fill = (): void => {
    while (running < concurrency) {
      const next = waiting.shift();
      if (next === undefined) return;
      const done = handle(next).finally(() => begun.delete(done));
      begun.add(done);
    }
  };
  const onMessage = (received: ClientMessage): void => {
    if (closing !== undefined) return void answer(received, false, log);
    waiting.push(received);
    fill();
  };
  /** Stops the receiver, because the handler has a bug that would affect other messages too. */
  const stopFor = (messageId: string): void => {
    if (closing !== undefined) return;
    log.error(
      'The receiver stops because the handler returns nothing. Return an outcome, for example ack().',
      {
        event: 'receiver_stopped',
        code: 'NO_OUTCOME',
        subscription: nameOf(subscription),
        messageId,
        attempts: MOST_NO_OUTCOMES,
      },
    );
    void close();
  };
  const onError = (error: unknown): void =>
    log.error('The subscription reported an error.', {
      subscription: nameOf(subscription),
      code: codeOfClient(error),
      error: textWithAdvice(error, subscription.pubsub),
    });
  const onClose = (): void => {
    if (closing !== undefined) return;
    void sleep(clock, reopenMs, stop.signal).then(() => {
      if (closing === undefined) subscription.open();
    });
  };

  announce(subscription, consumer, options.log ?? fullConsoleLog());
  guardedPubsub(subscription.pubsub);
  // Messages leave the client at once and wait here: the client's own close would leave them unanswered.
  // Version 4 reads `maxExtensionMinutes` instead of `maxExtensionTime`.
  // The client counts from a message's arrival, so its limit must also cover the wait for a slot.
  const clientExtensionMs = 2 * maxExtensionMs;
  const flowControl = {
    maxMessages: concurrency + maxWaiting,
    allowExcessMessages: true,
    maxExtensionMinutes: clientExtensionMs / 60_000,
  };
  subscription.setOptions({
    flowControl,
    // Each additional stream would fetch the same number of messages.
    streamingOptions: { maxStreams: 1 },
    maxExtensionTime: ClientDuration.from({ milliseconds: clientExtensionMs }),
    batching: { maxMilliseconds: ACK_DELAY_MS },
    closeOptions: {
      behavior: 'WAIT',
      timeout: ClientDuration.from({ milliseconds: closeTimeoutMs + CLIENT_CLOSE_MS }),
    },
  });
  subscription.on('error', onError);
  subscription.on('close', onClose);
  subscription.on('message', onMessage);

  const shutDown = async (): Promise<void> => {
    stop.abort();
    waiting.evictAll();
    const cancel = clock.after(closeTimeoutMs, () => {
      log.warn('closeTimeout has passed, so the running handlers are aborted.', { handlers: running });
      handlerStop.abort();
    });
    const drain = async (): Promise<void> => {
      // Ends the stream immediately, then waits until every message in flight is acked or nacked.
      await drainAndClose(subscription, () => Promise.all(begun)).catch(onError);
      await Promise.all(begun);
    };
    // While Pub/Sub is down, the client retries an ack for minutes.
    const late = (): Error =>
      new Error('Pub/Sub did not confirm the last acks, so their messages may be redelivered.');
    await withTimeLimit(clock, closeTimeoutMs + CLIENT_CLOSE_MS, drain, late).catch(onError);
    cancel();
    subscription.off('message', onMessage);
    subscription.off('close', onClose);
    forget();
  };
  const close = (): Promise<void> => {
    closing ??= Promise.resolve().then(shutDown);
    return closing;
  };
  const forget = drains ? drainOnSigterm(close) : (): void => {};
  return { close };
}

function announce({ name: fullName, pubsub }: Subscription, consumer: string, log: Log): void {
  // The client may not know its project yet.
  const subscription = fullName.replace('projects/{{projectId}}/subscriptions/', '');
  const where = emulatorOf(pubsub) ?? 'Google Cloud';
  log.info(`${consumer} listens to ${subscription} at ${where}`, { event: 'receiver_started' });
  checkEmulator(pubsub, log);
}

/** One check for each option. */
const RECEIVE_SHAPE: Shape<Required<ReceiveOptions>> = {
  consumer: required(name),
  source: name,
  clock: aClock,
  log: aLog,
  handlerTimeout: durationFrom('1ms'),
  concurrency: whole(1),
  retry: objectOf(RETRY_SHAPE),
  maxWaiting: whole(0),
  maxExtension: duration,
  closeTimeout: duration,
  drainOnSigterm: flag,
  reopenAfter: duration,
};

/** How often a handler may return no outcome for one message before that counts as a bug. */
const MOST_NO_OUTCOMES = 3;

/** `deliver` has already converted an ack with unpublished messages to a retry. */
const asFailed = (outcome: Outcome): Failed =>
  outcome.kind === 'ack' ? { kind: 'retry', error: undefined } : outcome;

/** How long acks are batched. The client's default is 100 ms. */
const ACK_DELAY_MS = 10;

/** Time for the last acks to be sent. The client itself gives up a second early. */
const CLIENT_CLOSE_MS = 3_000;
