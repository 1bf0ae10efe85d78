/**
 * Recognizes a message that has been nacked so often that its next redelivery would take minutes. Its stream probably
 * waits for it, so the conflict backoff does not hold it back.
 *
 * Pub/Sub counts deliveries only under a dead-letter policy. Without a count, the message's age is the evidence. Every
 * message of a backlog is old, so the age must also stand out from the recent ages, as a late reply does in TCP.
 */
import type { Message } from '../core/message.ts';

export type AdmittedMessage = Pick<Message, 'publishTime' | 'deliveryAttempt'>;

const MAX_DELAYED_ATTEMPT = 4;
/** The backoffs of a deployed subscription before the fifth delivery: 10, 20, 40 and 80 seconds. */
const MIN_OVERDUE_AGE_MS = 150_000;
/** At most a quarter of any set of ages exceeds its mean by this many mean deviations, and none if they are evenly spread. */
const MIN_DEVIATIONS = 2;
/** The moving averages cover about this many messages. */
const AVERAGED_MESSAGES = 30;

/** Call the returned function once for each message that asks for admission in an overload. */
export function createOverdueCheck(now: () => number): (message: AdmittedMessage) => boolean {
  let [meanMs, deviationMs, count, latestMs] = [0, 0, 0, -Infinity];
  return ({ publishTime, deliveryAttempt }) => {
    if (deliveryAttempt !== undefined) return deliveryAttempt > MAX_DELAYED_ATTEMPT;
    const nowMs = now();
    // After a pause such as an outage, every message stands out until the averages have caught up.
    count = nowMs - latestMs < MIN_OVERDUE_AGE_MS ? count + 1 : 1;
    latestMs = nowMs;
    const ageMs = nowMs - publishTime.getTime();
    const excessMs = ageMs - meanMs;
    const isOverdue =
      count > AVERAGED_MESSAGES && ageMs >= MIN_OVERDUE_AGE_MS && excessMs > MIN_DEVIATIONS * deviationMs;
    meanMs += excessMs / AVERAGED_MESSAGES;
    deviationMs += (Math.abs(excessMs) - deviationMs) / AVERAGED_MESSAGES;
    return isOverdue;
  };
}
