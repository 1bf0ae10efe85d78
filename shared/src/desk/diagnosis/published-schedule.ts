/** The status of a schedule whose message was published, and then failed or was canceled. */
import { stopsRetries } from '../../schedules/cancellation.ts';
import type { Entry } from '../../schedules/entry.ts';
import { isoTime, type Status, timeText } from './status.ts';

/** Returns undefined for any other entry. A cancellation overwrites the time of the publish, so there is no `doneAt`. */
export function statusAfterPublish(entry: Entry): Status | undefined {
  const { state, floor, failedRuns = [], dueTimeMs = 0 } = entry;
  if (state !== 'delivered') return undefined;
  const failedMs = failedRuns.findLast(({ toMs }) => toMs >= dueTimeMs)?.toMs;
  if (floor === undefined) {
    if (failedMs === undefined) return undefined;
    const text = `It was published, and its handler last failed at ${timeText(failedMs)}. To see whether a retry has succeeded, look up its dedupId or read your log.`;
    return { state: 'unknown', text, since: isoTime(failedMs) };
  }
  const [since, canceledAt] = [isoTime(floor.atMs), timeText(floor.atMs)];
  if (failedMs === undefined) {
    const text = `Its delay has ended, and it was published. A cancellation at ${canceledAt} came too late, unless a throttle still held the message.`;
    return { state: 'done', text, since };
  }
  const effect = stopsRetries(entry, floor.atMs)
    ? 'so no retry runs after that'
    : 'perhaps by that handler, so its retries continue';
  const text = `Its handler failed at ${timeText(failedMs)}. It was cancelled at ${canceledAt}, ${effect}. Only your log shows whether a retry succeeded.`;
  return { state: 'cancelled', text, since };
}
