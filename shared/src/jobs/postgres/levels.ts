/**
 * Builds the levels (role and priority) of a claim, with lower bounds on the time to scan from.
 *
 * Index entries of deleted rows remain while any snapshot can see them, and each claim must skip them. Two bounds avoid
 * that work. After a full claim, `resume` continues after its last job. The SQL function drops this bound if it would
 * leave a slot empty. After a slow claim, `since` starts each level shortly before its last claimed job.
 *
 * Every 2 s, a claim uses neither bound, so it finds jobs that committed late with an earlier time.
 */
import type { Clock } from '../../core/clock.ts';
import { type ClaimedJob, PRIORITIES } from '../job.ts';
import type { ClaimQuery } from '../job-store.ts';

/** Bounds are seconds since the epoch. Undefined means no bound. */
type Level = Readonly<{
  role: string;
  priority: number;
  since: number | undefined;
  resume: number | undefined;
  lease_ms: number;
}>;

export type Levels = Readonly<{
  /** Returns the levels for the next claim, and whether they are unbounded. */
  next(query: ClaimQuery): Readonly<{ levels: readonly Level[]; isWhole: boolean }>;
  /** Records a claim's jobs and duration. */
  found(
    jobs: readonly ClaimedJob[],
    claimStats: Readonly<{ tookMs: number; isWhole: boolean; isFull: boolean }>,
  ): void;
}>;

const SLOW_CLAIM_MS = 25;
const SCAN_LOOKBACK_MS = 10_000;
const FULL_SCAN_INTERVAL_MS = 2_000;

export function claimLevels(clock: Clock): Levels {
  const lastClaimedMsByLevel = new Map<string, number>();
  let areClaimsSlow = false;
  let lastJobOfFullClaim: ClaimedJob | undefined;
  let nextFullScanMs = -Infinity;

  return {
    next({ roles }) {
      const isWhole =
        (!areClaimsSlow && lastJobOfFullClaim === undefined) || clock.monotonic() >= nextFullScanMs;
      if (isWhole) nextFullScanMs = clock.monotonic() + FULL_SCAN_INTERVAL_MS;
      const scanStartSeconds = (role: string, priority: number): number | undefined => {
        const lastClaimedMs =
          isWhole || !areClaimsSlow ? undefined : lastClaimedMsByLevel.get(`${role} ${priority}`);
        return lastClaimedMs === undefined ? undefined : (lastClaimedMs - SCAN_LOOKBACK_MS) / 1_000;
      };
      const resumeAfterJob = isWhole ? undefined : lastJobOfFullClaim;
      const levels = roles.flatMap(({ role, leaseMs }) =>
        PRIORITIES.map((priority) => ({
          role,
          priority,
          since: scanStartSeconds(role, priority),
          resume:
            resumeAfterJob?.role === role && resumeAfterJob.priority === priority
              ? resumeAfterJob.readyMs / 1_000
              : undefined,
          lease_ms: leaseMs,
        })),
      );
      return { levels, isWhole };
    },
    found(jobs, { tookMs, isWhole, isFull }) {
      lastJobOfFullClaim = isFull ? jobs.at(-1) : undefined;
      if (tookMs > SLOW_CLAIM_MS) areClaimsSlow = true;
      // A fast bounded claim does not show that an unbounded claim would be fast.
      else if (isWhole) areClaimsSlow = false;
      for (const { role, priority, readyMs } of jobs)
        lastClaimedMsByLevel.set(`${role} ${priority}`, readyMs);
    },
  };
}
