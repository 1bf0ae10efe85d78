/** Schedules a reminder for each user of a modeled deployment, and measures the burst when they are due. */
import { forEachWithConcurrency } from '../../../shared/src/async/pool.ts';
import { sleep } from '../../../shared/src/core/clock.ts';
import type { Attributes } from '../../../shared/src/core/message.ts';
import { type Arrival, deploy } from './deployment.ts';
import { heapClock } from './heap-clock.ts';

export const MINUTE_MS = 60_000;
export const HOUR_MS = 60 * MINUTE_MS;
export const DAY_MS = 24 * HOUR_MS;
/** 09:00 UTC on a Monday. The model starts a week earlier, just after that Monday's 09:00. */
export const NINE_MS = Date.UTC(2030, 0, 14, 9);
/** Google's limit for a database that has not ramped up (https://cloud.google.com/firestore/docs/best-practices). */
export const QUIET_STORE_CALLS_PER_SECOND = 500;

const USERS = 100_000;
const CONCURRENT_PUBLISHES = 200;
const MAX_BURST_MS = 2 * HOUR_MS;
/** The other consumer sends a message with a short delay this often. It is no divisor of a minute, to vary the phase. */
const PROBE_INTERVAL_MS = 7_000;
const PROBE_DELAY_MS = 10_000;

/** Returns the attributes of a user's reminder. */
export type Reminder = (user: number) => Attributes;

export type Burst = Readonly<{
  /** The tasks in the queue just before the burst, for each user. */
  tasksPerUser: number;
  /** The longest time from a reminder's due time to its publish. */
  lateSeconds: number;
  /** The same for the other consumer's messages. */
  otherLateSeconds: number;
  missing: number;
  repeats: number;
}>;

export type Reminders = Readonly<{
  /** Starts to publish every user's reminder at that time, or now if it has passed. Only `measure` and `countRuns` move the clock. */
  publishAt(atMs: number, reminder: Reminder): void;
  /** Runs a burst that starts at that time, until every user has a reminder and no task is overdue. */
  measure(startMs: number): Promise<Burst>;
  /** Runs to the end of the UTC day that contains that time, and counts the users by their reminders on that day. */
  countRuns(dayMs: number): Promise<Readonly<{ never: number; once: number; more: number }>>;
}>;

export async function startReminders(size: number, storeCallsPerSecond: number): Promise<Reminders> {
  const clock = heapClock(NINE_MS - 7 * DAY_MS + HOUR_MS);
  const { queue, arrivals, send, sweep } = await deploy(clock, size, storeCallsPerSecond);
  const users = Array.from({ length: Math.round(USERS * size) }, (_, user) => user);

  const repeat = (intervalMs: number, signal: AbortSignal, work: () => Promise<unknown>): Promise<void> =>
    signal.aborted
      ? Promise.resolve()
      : Promise.all([work(), sleep(clock, intervalMs, signal)]).then(() => repeat(intervalMs, signal, work));
  const runsSince = (startMs: number): number[] => {
    const runs = new Map<string, number>();
    for (const { data, atMs } of arrivals.reminders)
      if (atMs >= startMs) runs.set(data, (runs.get(data) ?? 0) + 1);
    return [...runs.values()];
  };

  return {
    publishAt(atMs, reminder) {
      const publish = (user: number): Promise<void> => send('reminders', String(user), reminder(user));
      const concurrency = Math.ceil(CONCURRENT_PUBLISHES * size);
      clock.after(atMs - clock.now(), () => void forEachWithConcurrency(concurrency, users, publish));
    },
    async measure(startMs) {
      // The other consumer's first message is due just after the burst, which is the worst time.
      await clock.advanceTo(startMs - PROBE_DELAY_MS + 1);
      const tasksPerUser = queue.depth() / users.length;
      const end = new AbortController();
      void repeat(PROBE_INTERVAL_MS, end.signal, () => send('others', '', { delay: `${PROBE_DELAY_MS}ms` }));
      void repeat(MINUTE_MS, end.signal, sweep);
      const isDrained = (): boolean => queue.backlog() === 0 && runsSince(startMs).length === users.length;
      do await clock.advanceTo(clock.now() + MINUTE_MS);
      while (!isDrained() && clock.now() < startMs + MAX_BURST_MS);
      end.abort();
      await clock.advanceTo(clock.now() + MINUTE_MS);
      const runs = runsSince(startMs);
      return {
        tasksPerUser,
        lateSeconds: maxLateSeconds(arrivals.reminders, startMs),
        otherLateSeconds: maxLateSeconds(arrivals.others, startMs),
        missing: users.length - runs.length,
        repeats: runs.reduce((sum, count) => sum + count - 1, 0),
      };
    },
    async countRuns(dayMs) {
      const midnightMs = dayMs - (dayMs % DAY_MS);
      await clock.advanceTo(midnightMs + DAY_MS - 1);
      const runs = runsSince(midnightMs);
      const once = runs.filter((count) => count === 1).length;
      return { never: users.length - runs.length, once, more: runs.length - once };
    },
  };
}

function maxLateSeconds(arrivals: readonly Arrival[], startMs: number): number {
  const recent = arrivals.filter(({ atMs }) => atMs >= startMs);
  return Math.round(recent.reduce((max, { atMs, dueMs }) => Math.max(max, atMs - dueMs), 0) / 1_000);
}
