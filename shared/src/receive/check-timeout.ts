/** Validates `handlerTimeout` before a receiver takes its first message. */
import { optionError } from '../core/errors.ts';
import { type Duration, toMilliseconds } from '../core/duration.ts';
import type { Handler } from '../core/handler.ts';
import { traitsOf } from '../core/traits.ts';

/**
 * Returns the timeout in milliseconds. Throws ConfigError `INVALID_OPTION` if it is too short for `dedup` or `inbox`
 * to start a handler.
 */
export function checkTimeout(handler: Handler, handlerTimeout: Duration): number {
  const timeoutMs = toMilliseconds(handlerTimeout, 'handlerTimeout');
  const minimumHandlerTime = traitsOf(handler).minimumTime;
  if (minimumHandlerTime === undefined || timeoutMs > minimumHandlerTime.milliseconds) return timeoutMs;
  const expectedText =
    `more than ${minimumHandlerTime.option} (${minimumHandlerTime.milliseconds} ms), ` +
    'because no handler could start otherwise. Use at least twice that, to leave time for the store';
  throw optionError('handlerTimeout', handlerTimeout, expectedText);
}
