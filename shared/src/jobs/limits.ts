/**
 * Concurrency and rate limits for a role, across all workers. Claims for a limited role are serialized, so each one
 * counts all earlier claims.
 *
 * A job counts as running until its end is stored or its expired lease is handled. Every claim counts as a start, even
 * if the job is released before its handler begins.
 */
import { type Duration, toMilliseconds } from '../core/duration.ts';
import { refused } from '../core/errors.ts';
import { type Check, checkOptions, durationFrom, required, objectOf, whole } from '../core/options.ts';
import { type JobRecord, rankOf } from './decide.ts';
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
export const LONGEST_PERIOD_MS = 86_400_000;

const MOST = 100_000;
const rate = objectOf<Rate>({ most: required(whole(1, MOST)), per: required(durationFrom('1s', '24h')) });

/** Throws ConfigError `INVALID_OPTION`. */
export const roleLimits: Check = (path, given) => {
  checkOptions<RoleLimits>(
    given,
    { running: whole(1, MOST), runningPerKey: whole(1, MOST), starts: rate, startsPerKey: rate },
    path,
  );
  if (Object.values(given as RoleLimits).some((limit) => limit !== undefined)) return;
  throw refused(path, given, 'at least one of running, runningPerKey, starts and startsPerKey');
};

/** Converts validated limits to milliseconds. */
export function limitsOf({ running, runningPerKey, starts, startsPerKey }: RoleLimits): ClaimLimits {
  const inMs = ({ most, per }: Rate) => ({ most, perMs: toMilliseconds(per) });
  return {
    ...(running !== undefined && { running }),
    ...(runningPerKey !== undefined && { runningPerKey }),
    ...(starts !== undefined && { starts: inMs(starts) }),
    ...(startsPerKey !== undefined && { startsPerKey: inMs(startsPerKey) }),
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
export function chooseWithin(
  records: Iterable<JobRecord>,
  { roles, limit, suspect, ageingMs }: ClaimQuery,
  usage: Usage,
): readonly JobRecord[] {
  const limits = new Map(roles.map((role) => [role.role, role.limits ?? {}]));
  const rooms = new Map<string, number>();
  const roomOf = (role: string, key?: string): number => {
    const name = JSON.stringify([role, key]);
    const found = rooms.get(name) ?? room(limits.get(role) ?? {}, usage, role, key);
    rooms.set(name, found);
    return found;
  };
  const hasRoom = ({ role, limitKey }: JobRecord): boolean =>
    roomOf(role) > 0 && (limitKey === undefined || roomOf(role, limitKey) > 0);

  const ready = [...records].filter((one) => one.state === 'ready' && limits.has(one.role) && hasRoom(one));
  const rank = (one: JobRecord | undefined): number => (one === undefined ? Infinity : rankOf(one, ageingMs));
  const levels = Map.groupBy(
    ready.filter(({ crashes }) => crashes === 0),
    ({ role, priority, limitKey }) => JSON.stringify([role, priority, limitKey]),
  );
  const others = [...levels.values()]
    .map((level) => level.toSorted((one, other) => one.runAtMs - other.runAtMs || one.id - other.id))
    .toSorted(([one], [other]) => rank(one) - rank(other))
    .flat();
  const suspects = ready.filter(({ crashes }) => crashes > 0);
  const [first] = suspect ? suspects.toSorted((one, other) => rank(one) - rank(other)) : [];
  const isDue = rank(first) <= rank(others[0]);
  const offered = first === undefined ? others : isDue ? [first, ...others] : [...others, first];

  const taken: JobRecord[] = [];
  for (const one of offered) {
    if (taken.length >= limit || !hasRoom(one)) continue;
    taken.push(one);
    rooms.set(JSON.stringify([one.role, undefined]), roomOf(one.role) - 1);
    if (one.limitKey === undefined) continue;
    rooms.set(JSON.stringify([one.role, one.limitKey]), roomOf(one.role, one.limitKey) - 1);
  }
  return taken;
}

/** How many more jobs of a role, or of one of its keys, may be claimed. */
export function room(limits: ClaimLimits, usage: Usage, role: string, key: string | undefined): number {
  const isRole = key === undefined;
  const running = isRole ? limits.running : limits.runningPerKey;
  const starts = isRole ? limits.starts : limits.startsPerKey;
  return Math.min(
    running === undefined ? Infinity : running - usage.running(role, key),
    starts === undefined ? Infinity : starts.most - usage.started(starts.perMs, role, key),
  );
}
