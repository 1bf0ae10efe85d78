/**
 * Enqueues recurring jobs: one per due time, however many workers run and whichever of them crash.
 *
 * The store records each recurrence's last processed due time. A worker reads it with the store's time, and then
 * commits the due jobs and the new progress together. The commit changes nothing if another worker was first. Job keys
 * also prevent duplicates if the progress is lost or two expressions share a due time.
 *
 * A worker's own clock only decides when it next asks the store.
 */
import { type Growth, pauseAfter } from '../async/backoff.ts';
import type { Clock } from '../core/clock.ts';
import { codeOf, textOf } from '../core/errors.ts';
import type { Log } from '../core/log.ts';
import { checkJobs } from './job.ts';
import type { JobStore } from './job-store.ts';
import { type CheckedRecurrence, ON_TIME_MS, type RecurrenceRules } from './recurrence.ts';

export type Recurring = Readonly<{
  /** Enqueues the due jobs if it is time to check. Returns the roles that have new jobs. Never rejects. */
  pass(): Promise<ReadonlySet<string>>;
}>;

type Ports = Readonly<{ clock: Clock; log: Log }>;

/** The store's time is read at least this often. In between, the local clock estimates it. */
const LOOK_EVERY_MS = 60_000;
/** The backoff is short enough that the next due time does not count as missed. */
const PAUSES: Growth = { minMs: 1_000, maxMs: 10_000 };

export function recurringJobs<Tx>(
  rules: RecurrenceRules,
  store: Pick<JobStore<Tx>, 'recurrences' | 'recur'>,
  list: readonly CheckedRecurrence[],
  { clock, log }: Ports,
): Recurring {
  let lookAtMs = list.length === 0 ? Infinity : -Infinity;
  let failures = 0;

  /** Returns whether any jobs were enqueued. Rejects with errors from the store or the `payload` function. */
  const make = async (one: CheckedRecurrence, madeMs: number, nowMs: number): Promise<boolean> => {
    const due = rules.dueOf(one, madeMs, nowMs);
    if (due === undefined) return false;
    const errors: unknown[] = [];
    const jobs = due.dueTimes.flatMap((ms) => {
      try {
        const job = { ...one.jobAt(ms), key: rules.keyOf(one.id, ms) };
        checkJobs([job]);
        return [job];
      } catch (error) {
        errors.push(error);
        return [];
      }
    });
    if (errors.length > 0) {
      // The progress does not advance, so the next check retries every due time. Keys keep these jobs from being
      // duplicated.
      if (jobs.length > 0) await store.recur({ id: one.id, fromMs: madeMs, toMs: madeMs, jobs });
      throw errors[0];
    }
    const isMade = await store.recur({ id: one.id, fromMs: madeMs, toMs: due.toMs, jobs });
    const oldestMs = one.dueTimes.after(madeMs) ?? nowMs;
    if (isMade && oldestMs <= nowMs - ON_TIME_MS) {
      log.warn('A recurring job missed at least one scheduled time.', {
        event: 'job_recurrence_missed',
        recurrence: one.id.name,
        since: new Date(oldestMs).toISOString(),
        made: jobs.length,
      });
    }
    return isMade && jobs.length > 0;
  };

  const reportFailure = (recurrence: string, error: unknown): void =>
    log.warn('Could not enqueue a recurring job.', {
      event: 'job_recurrence_failed',
      recurrence,
      code: codeOf(error),
      error: textOf(error),
    });

  const look = async (roles: Set<string>): Promise<void> => {
    const sentMs = clock.monotonic();
    const ofAll = await store.recurrences(list.map(({ id }) => id)).catch((error: unknown) => {
      // One forbidden role fails the combined query, so the worker then queries each recurrence separately.
      if (codeOf(error) === 'STORE_DENIED') return undefined;
      throw error;
    });
    let waitMs = LOOK_EVERY_MS;
    let isFailed = false;
    for (const [index, one] of list.entries()) {
      try {
        const { nowMs, madeMs } = ofAll ?? (await store.recurrences([one.id]));
        const made = madeMs[ofAll === undefined ? 0 : index];
        // A recurrence that another worker is writing for the first time has no due time yet.
        waitMs = Math.min(waitMs, made === undefined ? 0 : (one.dueTimes.after(nowMs) ?? Infinity) - nowMs);
        if (made !== undefined && (await make(one, made, nowMs))) roles.add(one.id.role);
      } catch (error) {
        // The remaining recurrences would only wait for the same unavailable store.
        if (codeOf(error) === 'STORE_UNAVAILABLE') throw error;
        isFailed = true;
        reportFailure(one.id.name, error);
      }
    }
    failures = isFailed ? failures + 1 : 0;
    const againMs = isFailed ? clock.monotonic() + pauseAfter(failures, PAUSES) : Infinity;
    lookAtMs = Math.min(sentMs + waitMs, againMs);
  };

  return {
    async pass() {
      const roles = new Set<string>();
      if (clock.monotonic() < lookAtMs) return roles;
      try {
        await look(roles);
      } catch (error) {
        failures += 1;
        lookAtMs = clock.monotonic() + pauseAfter(failures, PAUSES);
        reportFailure(list.map(({ id }) => id.name).join(' '), error);
      }
      return roles;
    },
  };
}
