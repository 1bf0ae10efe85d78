/** Chooses the jobs for a claim in the in-memory store, and records the starts that count against rate limits. */
import type { chooseJobs, JobRecord } from '../decide.ts';
import type { ClaimQuery } from '../job-store.ts';
import { type chooseWithinLimits, MAX_RATE_PERIOD_MS, type Usage } from '../limits.ts';
import { removeWhere, type JobTable, type JobStart } from './table.ts';

type ClaimRules = Readonly<{ choose: typeof chooseJobs; chooseWithin: typeof chooseWithinLimits }>;

/** The caller must claim the returned jobs synchronously. */
export function chooseAndRecordStarts(
  rules: ClaimRules,
  table: JobTable,
  query: ClaimQuery,
  nowMs: number,
): readonly JobRecord[] {
  const limits = new Map(query.roles.map((role) => [role.role, role.limits]));
  if ([...limits.values()].every((entry) => entry === undefined))
    return rules.choose(table.jobs.values(), query);
  const chosenJobs = rules.chooseWithin(table.jobs.values(), query, usageOf(table, nowMs));
  for (const { role, limitKey } of chosenJobs) {
    const { starts, startsPerKey } = limits.get(role) ?? {};
    if ((starts ?? startsPerKey) !== undefined) table.starts.push({ role, limitKey, atMs: nowMs });
  }
  removeWhere(table.starts, ({ atMs }) => atMs <= nowMs - MAX_RATE_PERIOD_MS);
  return chosenJobs;
}

/** The current usage of each role and limit key. */
const usageOf = (table: JobTable, nowMs: number): Usage => ({
  running: (role, key) => {
    const isCounted = (entry: JobRecord): boolean =>
      entry.state === 'running' && entry.role === role && (key === undefined || entry.limitKey === key);
    return [...table.jobs.values()].filter(isCounted).length;
  },
  started: (periodMs, role, key) => {
    const isCounted = (entry: JobStart): boolean =>
      entry.atMs > nowMs - periodMs && entry.role === role && (key === undefined || entry.limitKey === key);
    return table.starts.filter(isCounted).length;
  },
});
