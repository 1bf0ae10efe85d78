/** Runs a handler as an event-driven function, whose runtime acknowledges the event unless the function throws. */
import { type Clock, systemClock } from '../core/clock.ts';
import type { Duration } from '../core/duration.ts';
import { codeOf, textOf, TransientError } from '../core/errors.ts';
import type { Handler } from '../core/handler.ts';
import { handlerLog, type Log } from '../core/log.ts';
import type { Message } from '../core/message.ts';
import {
  callable,
  checkOptions,
  clock as checkClock,
  durationFrom,
  log as checkLog,
  name,
  required,
} from '../core/options.ts';
import { limitRetryDelay, MAX_POLICY_BACKOFF_MS } from '../core/retry-delay.ts';
import { checkTimeout } from './check-timeout.ts';
import { deliver, logOutcome, outcomeFields } from './deliver.ts';
import { type CloudEvent, messageFromEvent } from './event-message.ts';
import { settle } from './settle.ts';

/** The options of `cloudEventHandler`. */
export type CloudEventHandlerOptions = Readonly<{
  /** Scopes the stored records. Give each function its own name, because two functions can receive the same event. */
  consumer: string;
  /** How long the handler may take (default `50s`, at least `1ms`). Keep it below the function's timeout. */
  handlerTimeout?: Duration;
  /** Default: the system clock. */
  clock?: Clock;
  /** Default: warnings, errors and the handler's INFO lines, as JSON lines on standard error. */
  log?: Log;
}>;

/** A function cannot read its trigger's settings, so every failure repeats this. */
const RETRY_HINT =
  'The event is lost unless the function has retries enabled ("retry: true" in Firebase, --retry in gcloud).';

/**
 * Returns a function for Firebase's triggers and the functions framework's `cloudEvent()`. **Enable retries on the
 * trigger** (`retry: true` in Firebase, `--retry` in gcloud), or the platform drops every event that fails.
 *
 * A Pub/Sub event becomes its message. Any other event becomes a message with the event's ID, and `cloudEventOf`
 * returns the original. Records are scoped by `consumer` and the event's `source`, so they outlive the trigger.
 *
 * Throws ConfigError for an invalid option. The function logs each outcome. It rejects with TransientError
 * `NOT_ACKNOWLEDGED` on a nack, and with PermanentError `INVALID_BODY` if its argument is not a CloudEvent.
 *
 * @example
 * const book = cloudEventHandler(handler, { consumer: 'book' });
 * // In Firebase: onMessagePublished({ topic: 'orders', retry: true }, book)
 */
export function cloudEventHandler(
  handler: Handler,
  options: CloudEventHandlerOptions,
): (event: CloudEvent) => Promise<void> {
  callable('handler', handler);
  checkOptions<CloudEventHandlerOptions>(options, {
    consumer: required(name),
    handlerTimeout: durationFrom('1ms'),
    clock: checkClock,
    log: checkLog,
  });
  const { consumer, handlerTimeout = '50s', clock = systemClock(), log = handlerLog() } = options;
  checkTimeout(handler, handlerTimeout);
  const limitedHandler = limitRetryDelay(handler, MAX_POLICY_BACKOFF_MS);

  const readEventMessage = (event: CloudEvent): Message => {
    try {
      return messageFromEvent(event, clock.now());
    } catch (error) {
      log.error('Could not read the event.', { code: codeOf(error), error: textOf(error) });
      throw error;
    }
  };

  return async (event) => {
    const message = readEventMessage(event);
    const outcome = await deliver(limitedHandler, message, {
      consumer,
      // Not the subscription, which gets a new name whenever Eventarc recreates the trigger.
      source: event.source,
      handlerTimeout,
      clock,
      log,
      report: (result, tracedLog) => logOutcome(message, result, tracedLog),
    });
    if (settle(outcome) === 'ack') return;
    const { code, error } = outcomeFields(message, outcome);
    throw new TransientError(
      'NOT_ACKNOWLEDGED',
      `${consumer} failed on message ${message.id} (${code}: ${error}). ${RETRY_HINT}`,
    );
  };
}
