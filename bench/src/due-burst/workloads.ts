/** The ways in which the reminders of one Monday morning are published. */
import { type Burst, DAY_MS, HOUR_MS, NINE_MS, type Reminder, startReminders } from './reminders.ts';

/** The advice of docs/deploy/republisher.md#spread-a-burst. */
export const SPREAD = { seconds: 1_200, minutes: 20 };

export const plain =
  (seconds = 1, atMs = NINE_MS): Reminder =>
  (user) => ({ deliverAt: new Date(atMs + (user % seconds) * 1_000).toISOString() });

const keyed =
  (seconds = 1): Reminder =>
  (user) => ({ ...plain(seconds)(user), scheduleKey: `user-${user}` });

export const recurring =
  (weekday: 'MON' | '*', minutes = 1): Reminder =>
  (user) => ({ scheduleKey: `user-${user}`, scheduleCron: `${user % minutes} 9 * * ${weekday}` });

/** Each workload lists its publishes. They happen at 02:00 on consecutive nights, and the last is on Monday. */
export const WORKLOADS = {
  plain: [plain()],
  keyed: [keyed()],
  weekly: [recurring('MON')],
  synced: Array.from({ length: 7 }, () => recurring('MON')),
  'spread-plain': [plain(SPREAD.seconds)],
  'spread-keyed': [keyed(SPREAD.seconds)],
  'spread-weekly': [recurring('MON', SPREAD.minutes)],
  changed: [recurring('MON'), recurring('MON', SPREAD.minutes)],
} satisfies Record<string, readonly Reminder[]>;

export async function runWorkload(
  publishes: readonly Reminder[],
  size: number,
  storeCallsPerSecond: number,
): Promise<Burst> {
  const reminders = await startReminders(size, storeCallsPerSecond);
  for (const [nightsAgo, reminder] of publishes.toReversed().entries())
    reminders.publishAt(NINE_MS - 7 * HOUR_MS - nightsAgo * DAY_MS, reminder);
  return reminders.measure(NINE_MS);
}
