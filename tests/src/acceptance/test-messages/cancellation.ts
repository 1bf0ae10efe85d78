/**
 * Cancels a reminder that is already scheduled, so that the republisher must drop its task.
 *
 * A slow function can process the cancellation after the due time, and the reminder may then arrive. Such an attempt
 * proves nothing, so it is repeated with a longer delay.
 */
import { randomUUID } from 'node:crypto';
import { highestVersion } from '#shared/schedules/entry.ts';
import type { TestedFunction } from './tested-function.ts';

/** The last delay outlasts both waits of an attempt, so its cancellation cannot be late. */
const DELAYS_MS = [10_000, 40_000, 160_000, 640_000, 2_560_000];

/** Resolves to the delay of the canceled reminder. Calls `excuse` for each reminder that was canceled too late. */
export async function cancelReminder(
  tested: TestedFunction,
  excuse: (dedupId: string) => void,
): Promise<number> {
  for (const delayMs of DELAYS_MS) {
    const scheduleKey = randomUUID();
    await tested.publish('canceled', { scheduleKey, dedupId: scheduleKey, delay: String(delayMs / 1_000) });
    const { version, dueTimeMs = 0 } = await tested.waitTo('record a reminder', async () =>
      tested.readSchedule(scheduleKey),
    );
    await tested.publish('canceled', { scheduleKey, cancel: 'true' });
    const { state, atMs } = await tested.waitTo('record a cancellation', async () => {
      const entry = await tested.readSchedule(scheduleKey);
      return entry !== undefined && highestVersion(entry).id !== version.id && entry;
    });
    // After the due time, even a canceled entry may have had a publish that timed out but succeeded.
    if (state === 'cancelled' && atMs < dueTimeMs) return delayMs;
    excuse(scheduleKey);
  }
  throw new Error(`${tested.lane.name} canceled none of ${DELAYS_MS.length} reminders in time.`);
}
