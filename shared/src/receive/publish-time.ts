/**
 * Chooses a delivery's publish time, and falls back to the arrival time.
 *
 * Some senders fill in a default, such as an empty string, the Unix epoch (firebase-tools) or the year 1 (Go). A
 * delay that counted from such a time would already be over. A future time is accepted for up to a day, because this
 * process's clock may be behind.
 */
import type { Message } from '../core/message.ts';

export type PublishTime = Pick<Message, 'publishTime' | 'assumedPublishTime'>;

/** A clock that is further behind would already break certificates and tokens. */
const MAX_FUTURE_MS = 86_400_000;

/**
 * `candidateTimesMs` are the message's publish time and then the event's time, in milliseconds since the epoch. `nowMs` is
 * the arrival time. If no candidate is usable, each redelivery restarts a `delay`.
 */
export function publishTimeOf(candidateTimesMs: readonly (number | undefined)[], nowMs: number): PublishTime {
  const usableTimeMs = candidateTimesMs.find((time) => isSet(time) && time <= nowMs + MAX_FUTURE_MS);
  if (usableTimeMs !== undefined) return { publishTime: new Date(usableTimeMs) };
  const isTooFarInFuture = candidateTimesMs.some(isSet);
  return { publishTime: new Date(nowMs), assumedPublishTime: isTooFarInFuture ? 'too far ahead' : 'not set' };
}

const isSet = (time: number | undefined): time is number => time !== undefined && time > 0;
