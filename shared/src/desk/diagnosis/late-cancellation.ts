/** The status of a schedule that was canceled after its message was published. */
import { stopsRetries } from '../../schedules/cancellation.ts';
import type { Entry } from '../../schedules/entry.ts';
import { isoTime, type Status, timeText } from './status.ts';

/** Returns undefined for any other entry. Such a cancellation overwrites the time of the publish, so there is no `doneAt`. */
export function lateCancellationStatus(entry: Entry): Status | undefined {
  const { state, floor, failedRuns = [], dueTimeMs = 0 } = entry;
  if (state !== 'delivered' || floor === undefined) return undefined;
  const [since, canceledAt] = [isoTime(floor.atMs), timeText(floor.atMs)];
  const failedMs = failedRuns.findLast(({ toMs }) => toMs >= dueTimeMs)?.toMs;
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
