/**
 * Concurrency and rate limits for a role, across all workers. Claims for a limited role are serialized, so each one
 * counts all earlier claims.
 *
 * A job counts as running until its end is stored or its expired lease is handled. Every claim counts as a start, even
 * if the job is released before its handler begins.
 */
import { type Duration, toMilliseconds } from '../core/duration.ts';
import { optionError } from '../core/errors.ts';
import { type Check, checkOptions, durationFrom, required, objectOf, integer } from '../core/options.ts';
import { givesWay, type JobRecord, orderByLevel, rankOf } from './decide.ts';
import type { ClaimLimits, ClaimQuery } from './job-store.ts';

type Rate = Readonly<{
  /** The maximum number of starts, from 1 to 100,000. */
  most: number;
  /**
   * The length of the sliding period, from `1s` to `24h`. Each claim reads all starts in the period, so keep it short
   * for a busy role.
   */
  per: Duration;
}>;

/**
 * Limits for one role across all workers. Give every worker of the role the same limits, because a worker without
 * limits ignores them.
 *
 * With per-key limits, give every job a `limitKey`. Postgres looks for jobs without one only among the oldest 100 of
 * each priority.
 *
 * @example
 * worker(jobStore, {
 *   export: {
 *     runTimeout: '10m',
 *     limits: { running: 20, runningPerKey: 1, starts: { most: 100, per: '1m' } },
 *     handle: { pdf: async () => ack() },
 *   },
 * });
 */
export type RoleLimits = Readonly<{
  /** The maximum number of running jobs (default: no limit, from 1 to 100,000). */
  running?: number;
  /** The maximum number of running jobs per `limitKey` (default: no limit, from 1 to 100,000). */
  runningPerKey?: number;
  /** The maximum number of starts per period (default: no limit). */
  starts?: Rate;
  /** The maximum number of starts per period and `limitKey` (default: no limit). */
  startsPerKey?: Rate;
}>;

/** The longest period that a rate limit can have. */
export const MAX_RATE_PERIOD_MS = 86_400_000;

const MAX_LIMIT = 100_000;
const checkRate = objectOf<Rate>({
  most: required(integer(1, MAX_LIMIT)),
  per: required(durationFrom('1s', '24h')),
});

/** Throws ConfigError `INVALID_OPTION`. */
export const checkRoleLimits: Check = (path, value) => {
  checkOptions<RoleLimits>(
    value,
    {
      running: integer(1, MAX_LIMIT),
      runningPerKey: integer(1, MAX_LIMIT),
      starts: checkRate,
      startsPerKey: checkRate,
    },
    path,
  );
  if (Object.values(value as RoleLimits).some((limit) => limit !== undefined)) return;
  throw optionError(path, value, 'at least one of running, runningPerKey, starts and startsPerKey');
};

/** Converts validated limits to milliseconds. */
export function toClaimLimits({ running, runningPerKey, starts, startsPerKey }: RoleLimits): ClaimLimits {
  const toRateInMs = ({ most, per }: Rate) => ({ most, perMs: toMilliseconds(per) });
  return {
    ...(running !== undefined && { running }),
    ...(runningPerKey !== undefined && { runningPerKey }),
    ...(starts !== undefined && { starts: toRateInMs(starts) }),
    ...(startsPerKey !== undefined && { startsPerKey: toRateInMs(startsPerKey) }),
  };
}

/** The limits for a job that keeps failing. It leaves one start of each period to other jobs, unless there is only one. */
export function limitsForRetries({ starts, startsPerKey, ...limits }: ClaimLimits): ClaimLimits {
  const reduce = ({ most, perMs }: NonNullable<typeof starts>) => ({ most: Math.max(most - 1, 1), perMs });
  return {
    ...limits,
    ...(starts && { starts: reduce(starts) }),
    ...(startsPerKey && { startsPerKey: reduce(startsPerKey) }),
  };
}

/** Current usage, for a role or one of its limit keys. */
export type Usage = Readonly<{
  running(role: string, key?: string): number;
  started(periodMs: number, role: string, key?: string): number;
}>;

/**
 * Like `choose`, but within limits. Each limit key has its own levels, so a key at its limit does not hold up other
 * keys.
 */
export function chooseWithinLimits(
  records: Iterable<JobRecord>,
  query: ClaimQuery,
  usage: Usage,
): readonly JobRecord[] {
  const { roles, limit, suspect } = query;
  const limits = new Map(roles.map((role) => [role.role, role.limits ?? {}]));
  const capacities = new Map<string, number>();
  const capacityOf = (isRetry: boolean, role: string, key: string | undefined): number => {
    const name = JSON.stringify([isRetry, role, key]);
    const roleLimits = limits.get(role) ?? {};
    const capacity =
      capacities.get(name) ??
      remainingCapacity(isRetry ? limitsForRetries(roleLimits) : roleLimits, usage, role, key);
    capacities.set(name, capacity);
    return capacity;
  };
  const hasCapacity = (record: JobRecord): boolean =>
    [undefined, record.limitKey].every((key) => capacityOf(givesWay(record), record.role, key) > 0);

  const readyJobs = [...records].filter(
    (record) => record.state === 'ready' && limits.has(record.role) && hasCapacity(record),
  );
  const rank = (record: JobRecord | undefined): number => rankOf(record, query);
  const regularJobs = orderByLevel(
    readyJobs.filter(({ crashes }) => crashes === 0),
    query,
    ({ role, priority, limitKey }) => JSON.stringify([role, priority, limitKey]),
  );
  const suspects = readyJobs.filter(({ crashes }) => crashes > 0);
  const [firstSuspect] = suspect
    ? suspects.toSorted((record, otherRecord) => rank(record) - rank(otherRecord))
    : [];
  const isSuspectFirst = rank(firstSuspect) <= rank(regularJobs[0]);
  const candidates =
    firstSuspect === undefined
      ? regularJobs
      : isSuspectFirst
        ? [firstSuspect, ...regularJobs]
        : [...regularJobs, firstSuspect];

  const chosenJobs: JobRecord[] = [];
  for (const record of candidates) {
    if (chosenJobs.length >= limit || !hasCapacity(record)) continue;
    chosenJobs.push(record);
    for (const key of new Set([undefined, record.limitKey]))
      for (const isRetry of [false, true])
        capacities.set(
          JSON.stringify([isRetry, record.role, key]),
          capacityOf(isRetry, record.role, key) - 1,
        );
  }
  return chosenJobs;
}

/** How many more jobs of a role, or of one of its keys, may be claimed. */
export function remainingCapacity(
  limits: ClaimLimits,
  usage: Usage,
  role: string,
  key: string | undefined,
): number {
  const isRoleWide = key === undefined;
  const maxRunning = isRoleWide ? limits.running : limits.runningPerKey;
  const startRateLimit = isRoleWide ? limits.starts : limits.startsPerKey;
  return Math.min(
    maxRunning === undefined ? Infinity : maxRunning - usage.running(role, key),
    startRateLimit === undefined
      ? Infinity
      : startRateLimit.most - usage.started(startRateLimit.perMs, role, key),
  );
}
