/**
 * The levels of a claim: each role with each priority, and below which time a claim need not look.
 *
 * Index entries of rows that are gone stand in front of the first live one for as long as any snapshot can see them, and
 * each claim passes over them. Two bounds avoid that:
 *
 * - `resume`: after a full claim, the next one goes on behind its last job. The function drops this bound where it would leave
 *   a slot empty, so it only changes the order within a backlog.
 * - `since`: after a slow claim, the next ones begin at the last job of each level, less a margin.
 *
 * Once in 2 s a claim has neither, and finds what was committed late behind them.
 */
import type { Clock } from '../../core/clock.ts';
import { type ClaimedJob, PRIORITIES } from '../job.ts';
import type { ClaimQuery } from '../job-store.ts';

/** Bounds in seconds since the epoch; undefined: from the first. */
type Level = Readonly<{
  role: string;
  priority: number;
  since: number | undefined;
  resume: number | undefined;
  lease_ms: number;
}>;

export type Levels = Readonly<{
  /** What the next claim asks for, and whether it looks at everything. */
  next(query: ClaimQuery): Readonly<{ levels: readonly Level[]; isWhole: boolean }>;
  /** What a claim has found, and how long it took. */
  found(
    jobs: readonly ClaimedJob[],
    how: Readonly<{ tookMs: number; isWhole: boolean; isFull: boolean }>,
  ): void;
}>;

const SLOW_MS = 25;
const MARGIN_MS = 10_000;
const WHOLE_EVERY_MS = 2_000;

export function claimLevels(clock: Clock): Levels {
  const lastMs = new Map<string, number>();
  let isSlow = false;
  let lastOfFull: ClaimedJob | undefined;
  let wholeAtMs = -Infinity;

  return {
    next({ roles }) {
      const isWhole = (!isSlow && lastOfFull === undefined) || clock.monotonic() >= wholeAtMs;
      if (isWhole) wholeAtMs = clock.monotonic() + WHOLE_EVERY_MS;
      const since = (role: string, priority: number): number | undefined => {
        const last = isWhole || !isSlow ? undefined : lastMs.get(`${role} ${priority}`);
        return last === undefined ? undefined : (last - MARGIN_MS) / 1_000;
      };
      const resumed = isWhole ? undefined : lastOfFull;
      const levels = roles.flatMap(({ role, leaseMs }) =>
        PRIORITIES.map((priority) => ({
          role,
          priority,
          since: since(role, priority),
          resume:
            resumed?.role === role && resumed.priority === priority ? resumed.readyMs / 1_000 : undefined,
          lease_ms: leaseMs,
        })),
      );
      return { levels, isWhole };
    },
    found(jobs, { tookMs, isWhole, isFull }) {
      lastOfFull = isFull ? jobs.at(-1) : undefined;
      if (tookMs > SLOW_MS) isSlow = true;
      // A bounded claim is fast because it is bounded, which says nothing of the others.
      else if (isWhole) isSlow = false;
      for (const { role, priority, readyMs } of jobs) lastMs.set(`${role} ${priority}`, readyMs);
    },
  };
}
