/** The status of a schedule whose message was published, and then failed or was canceled. */
import type { Message } from '../../core/message.ts';
import { stopsRetries, wasCanceled } from '../../schedules/cancellation.ts';
import type { Entry } from '../../schedules/entry.ts';
import type { DescribedFunction } from '../core/description.ts';
import type { Desk } from '../core/desk.ts';
import { isoTime, type Status, timeText } from './status.ts';

/** Returns undefined for any other entry. A cancellation overwrites the time of the publish, so there is no `doneAt`. */
export function statusAfterPublish(entry: Entry): Status | undefined {
  const { state, floor, failedRuns = [], dueTimeMs = 0 } = entry;
  if (state !== 'delivered') return undefined;
  const { toMs: failedMs, dedupId } = failedRuns.findLast(({ toMs }) => toMs >= dueTimeMs) ?? {};
  const failure = failedMs !== undefined &&
    dedupId !== undefined && { failedRun: { dedupId, at: isoTime(failedMs) } };
  if (floor === undefined) {
    if (failedMs === undefined) return undefined;
    const text = `It was published, and its handler last failed at ${timeText(failedMs)}. To see whether a retry has succeeded, ${failure ? '' : 'look up its dedupId or '}read your log.`;
    return {
      state: 'unknown',
      text,
      since: isoTime(failedMs),
      publishedAt: isoTime(entry.version.atMs),
      ...failure,
    };
  }
  const [since, canceledAt] = [isoTime(floor.atMs), timeText(floor.atMs)];
  if (failedMs === undefined) {
    const text =
      floor.atMs < dueTimeMs
        ? `It was cancelled at ${canceledAt}, before it was due, but it was published before its consumer applied the cancellation.`
        : `Its delay has ended, and it was published. A cancellation at ${canceledAt} came too late, unless a throttle still held the message.`;
    return { state: 'done', text, since, cancelledAt: since, publishedAt: isoTime(entry.version.atMs) };
  }
  const effect = stopsRetries(entry, floor.atMs)
    ? 'so no retry runs after that'
    : 'perhaps by that handler, so its retries continue';
  const text = `Its handler failed at ${timeText(failedMs)}. It was cancelled at ${canceledAt}, ${effect}. Only your log shows whether a retry succeeded.`;
  return { state: 'cancelled', text, since, ...failure };
}

export const CANCELED_RETRY_TEXT = 'Its schedule was cancelled after it failed, so no retry runs.';

/**
 * A cancellation leaves a retry in its queue or subscription. Returns whether the subscriber will drop `nextDelivery`, by
 * the rule of delay/canceled-retries.ts. Rejects if the ledger fails.
 */
export async function isRetryCanceled(
  desk: Desk,
  consumerConfig: DescribedFunction,
  nextDelivery: Message,
): Promise<boolean> {
  const { kind, delays, settings } = consumerConfig;
  if (kind !== 'subscriber' || delays === undefined || settings.policies.debounce) return false;
  return wasCanceled(desk.storesOf(consumerConfig).ledger, consumerConfig, nextDelivery);
}

/**
 * The ledger records neither a reminder's dead letter nor its retry. The dead letter's history therefore replaces an
 * unknown result, and a cancellation of a dead letter is not late. The first publish tells the reminders of a key apart.
 */
export function applyDeadLetters<Answer extends Status & Readonly<{ consumer: string }>>(
  status: Answer,
  letters: readonly Readonly<{
    consumer: string;
    publishedAt: string | undefined;
    isSent?: boolean | undefined;
  }>[],
): readonly Answer[] {
  const { consumer, state, publishedAt, cancelledAt } = status;
  const letter = letters.find((each) => each.consumer === consumer && each.publishedAt === publishedAt);
  if (publishedAt === undefined || letter === undefined) return [status];
  if (state === 'unknown') return [];
  if (cancelledAt === undefined || letter.isSent) return [status];
  const text = `Its key was cancelled at ${timeText(Date.parse(cancelledAt))}, and its message is a dead letter.`;
  return [{ ...status, state: 'cancelled', text }];
}
