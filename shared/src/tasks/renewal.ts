/**
 * The times at which a failing task is renewed or given up. Cloud Tasks deletes a task 31 days after its creation
 * (https://cloud.google.com/tasks/docs/quotas), and does not tell the republisher a task's age.
 */
import type { Delayed } from './task-body.ts';
import { MAX_HOP_MS } from './timing.ts';

const DAY_MS = 86_400_000;

/** Releases before 0.6.0 scheduled a task 29.5 days ahead, which leaves it only 36 hours after its first attempt. */
const RENEWAL_INTERVAL_MS = DAY_MS;

/** With the last interval, a message gets 31 days: as long as any task lasts, and well within the life of its payload. */
const LAST_RENEWAL_MS = 30 * DAY_MS;

/** This leaves a day of attempts for the dead letter. */
const MAX_SAFE_AGE_MS = 30 * DAY_MS;

/** Returns whether a day has passed since the task's schedule time and since its renewal. */
export const isRenewalDue = ({ scheduleTimeMs, renewedMs = 0 }: Delayed, nowMs: number): boolean =>
  nowMs - Math.max(scheduleTimeMs, renewedMs) >= RENEWAL_INTERVAL_MS;

/**
 * Returns whether the task is given up when its next renewal is due. The time of its renewal decides, and not the
 * current time, so a single failure after a long pause creates no dead letter.
 */
export const isLastRenewal = ({ dueTimeMs, message, renewedMs = 0 }: Delayed): boolean =>
  renewedMs - Math.max(dueTimeMs, message.publishTime.getTime()) >= LAST_RENEWAL_MS;

/** Returns whether the queue may delete the task within a day, judged by the earliest time that it can have been created. */
export const isNearDeletion = ({ scheduleTimeMs, message, renewedMs = 0 }: Delayed, nowMs: number): boolean =>
  nowMs - Math.max(message.publishTime.getTime(), scheduleTimeMs - MAX_HOP_MS, renewedMs) >= MAX_SAFE_AGE_MS;
