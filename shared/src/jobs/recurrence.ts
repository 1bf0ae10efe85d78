/**
 * Validates recurring jobs and decides which due times get a job, including missed ones.
 *
 * Each job's key contains the recurrence and the due time (`keyOf`). A recurrence starts when a worker first declares
 * it, so earlier times do not count as missed. Changing the expression or time zone starts a new recurrence.
 */
import { refused, refusedAs, textOf } from '../core/errors.ts';
import { callable, type Check, checkOptions, oneOf, required, text, whole } from '../core/options.ts';
import { cronTimes, type DueTimes } from './croner.ts';
import { checkJobs, checkName, JOB_LIMITS, type Json, type NewJob, type Priority } from './job.ts';
import type { RecurrenceId } from './job-store.ts';

/**
 * A job that workers enqueue on a cron schedule. Each due time creates one job, however many workers declare it. If a
 * value is invalid, `worker` throws ConfigError `INVALID_OPTION`.
 *
 * A recurrence that you remove and later restore continues where it stopped. In Postgres, delete its row from
 * `job_recurrence` to start over.
 *
 * @example
 * const nightly = {
 *   cron: '30 2 * * *',
 *   timeZone: 'Europe/Warsaw',
 *   role: 'export',
 *   kind: 'pdf',
 *   payload: (dueTime: Date) => ({ day: dueTime.toISOString().slice(0, 10) }),
 * };
 * worker(jobStore, { export: { runTimeout: '10m', handle: { pdf: async () => ack() } } }, { recurring: { nightly } });
 */
export type Recurrence = Readonly<{
  /**
   * Five fields (minute, hour, day of month, month, day of week), or six with seconds first. It supports names, lists,
   * ranges, steps, `L`, `W`, `#` and shortcuts such as `@daily`. If both day fields are restricted, a match on either
   * one fires.
   *
   * A fixed time of day fires once on days when daylight saving time starts or ends. An interval such as every 30
   * minutes follows elapsed time.
   */
  cron: string;
  /** An IANA time zone name (default UTC). */
  timeZone?: string;
  /**
   * How to handle due times that no worker saw within a minute. `skip` drops them. `one` (the default) runs only the
   * newest, unless a later time is on schedule. `all` runs the newest `missedLimit`. Times older than 7 days never run.
   */
  missed?: 'skip' | 'one' | 'all';
  /** The maximum number of missed times that `all` runs (default 100, from 1 to 1,000). */
  missedLimit?: number;
  /** `role`, `kind`, `priority` and `maxAttempts` work as in `NewJob`. */
  role: string;
  kind: string;
  /**
   * The payload, or a function that returns it for a due time. The function is also called once at startup to validate
   * its result.
   */
  payload: Json | ((dueTime: Date) => Json);
  priority?: Priority;
  maxAttempts?: number;
}>;

export type CheckedRecurrence = Readonly<{
  id: RecurrenceId;
  dueTimes: DueTimes;
  missed: 'skip' | 'one' | 'all';
  missedLimit: number;
  /** Builds the job for a due time. Lets errors from the `payload` function through. */
  jobAt(ms: number): NewJob;
}>;

/** The recurrence's new progress, and the due times that get a job, oldest first. */
export type Due = Readonly<{ toMs: number; dueTimes: readonly number[] }>;

/** A due time counts as missed after this long. The margin allows for polling and worker restarts. */
export const ON_TIME_MS = 60_000;
/** Matches the key retention, because only keys prevent a due time from running twice. */
const OLDEST_MS = 7 * 86_400_000;

/** The recurrence rules. Mutation tests replace one at a time to show that it is needed. */
export type RecurrenceRules = Readonly<{ dueOf: typeof dueOf; keyOf: typeof keyOf }>;
export const RECURRENCE_RULES: RecurrenceRules = { dueOf, keyOf };

/** Returns the job key for a due time. */
export function keyOf({ role, name }: RecurrenceId, ms: number): string {
  return `recurring ${role} ${name} ${new Date(ms).toISOString()}`;
}

/** A decision may be stored only if the stored progress is still the value that it was based on. */
export const mayDecide = (madeMs: number | undefined, fromMs: number): boolean => madeMs === fromMs;

/** Returns undefined if no due time has passed since `madeMs`. */
export function dueOf(
  { dueTimes, missed, missedLimit }: Pick<CheckedRecurrence, 'dueTimes' | 'missed' | 'missedLimit'>,
  madeMs: number,
  nowMs: number,
): Due | undefined {
  const toMs = dueTimes.before(nowMs + 1);
  if (toMs === undefined || toMs <= madeMs) return undefined;
  const due: number[] = [];
  let late = 0;
  const oldestMs = Math.max(madeMs, nowMs - OLDEST_MS);
  for (let at: number | undefined = toMs; at !== undefined && at > oldestMs; at = dueTimes.before(at)) {
    const isLate = at <= nowMs - ON_TIME_MS;
    if (isLate && late >= lateOnes(missed, missedLimit, due.length - late)) break;
    if (isLate) late += 1;
    due.push(at);
  }
  return { toMs, dueTimes: due.toReversed() };
}

/** Returns how many missed due times get a job. */
function lateOnes(missed: CheckedRecurrence['missed'], limit: number, onTime: number): number {
  switch (missed) {
    case 'skip':
      return 0;
    case 'one':
      return onTime === 0 ? 1 : 0;
    case 'all':
      return limit;
  }
}

/** Throws ConfigError `INVALID_OPTION`. */
export function checkRecurrences(path: string, given: unknown): readonly CheckedRecurrence[] {
  if (typeof given !== 'object' || given === null || Array.isArray(given)) {
    throw refused(path, given, 'an object that maps names to recurring jobs');
  }
  return Object.entries(given).map(([name, recurrence]: [string, Recurrence]) => {
    jobName('The name of a recurring job', name);
    return checkRecurrence(`${path}.${name}`, name, recurrence);
  });
}

function checkRecurrence(path: string, name: string, given: Recurrence): CheckedRecurrence {
  checkOptions<Recurrence>(
    given,
    {
      cron: required(text),
      timeZone: text,
      missed: oneOf('skip', 'one', 'all'),
      missedLimit: whole(1, 1_000),
      role: required(jobName),
      kind: required(jobName),
      payload: required(aPayload),
      priority: whole(0, 9),
      maxAttempts: whole(1, JOB_LIMITS.maxAttempts),
    },
    path,
  );
  const { cron, timeZone = 'UTC', missed = 'one', missedLimit = 100 } = given;
  const { role, kind, payload, priority, maxAttempts } = given;
  const id = { role, name, cron: `${cron} ${timeZone}` };
  const dueTimes = cronTimes(path, cron, timeZone);
  const jobAt = (ms: number): NewJob => ({
    role,
    kind,
    payload: typeof payload === 'function' ? payload(new Date(ms)) : payload,
    ...(priority !== undefined && { priority }),
    ...(maxAttempts !== undefined && { maxAttempts }),
  });
  try {
    checkJobs([jobAt(dueTimes.after(Date.UTC(2030, 0)) ?? 0)]);
  } catch (error) {
    const accepted = `JSON of at most ${JOB_LIMITS.payloadBytes} bytes for each due time. Cause: ${textOf(error).replace(/\.$/, '')}`;
    throw refusedAs(`${path}.payload`, 'invalid', accepted);
  }
  return { id, dueTimes, missed, missedLimit, jobAt };
}

const aPayload: Check = (path, value) => {
  if (value === undefined) callable(path, value);
};

const jobName: Check = (path, value) => {
  try {
    checkName(path, value);
  } catch {
    const characters = `1 to ${JOB_LIMITS.nameCharacters} letters, digits, underscores, hyphens or dots`;
    throw refused(path, value, characters);
  }
};
