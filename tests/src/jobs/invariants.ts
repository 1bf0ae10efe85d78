/**
 * The invariants of jobs under any fault schedule. They are checked against the committed state and the observed runs.
 */
import type { JobTable } from '#shared/jobs/memory/table.ts';
import { MAX_CRASHES } from '#shared/jobs/job.ts';

export type Invariant =
  | 'nothing is lost'
  | 'a job ends once'
  | 'a job that is done has one effect'
  | 'a key is one job'
  | 'runs are bounded'
  | 'tokens grow'
  | 'no two runs are live'
  | 'a run starts under its lease'
  | 'a poison hits an innocent once'
  | 'a retry waits for its time'
  | 'a cancelled job does not start'
  | 'a crash has a cause'
  | 'no healthy job is dead'
  | 'jobs end soon after a fault';

export type Violation = Readonly<{ invariant: Invariant; text: string }>;

/** One start of a handler. */
export type SeenRun = {
  readonly id: string;
  readonly token: string;
  readonly attempt: number;
  readonly atMs: number;
  /** Whether the run's own abort signal has fired. */
  readonly isAborted: () => boolean;
  /** Whether the run's process is alive. */
  readonly isAlive: () => boolean;
  isOver: boolean;
};

export type Seen = Readonly<{
  /** Every handler run, in start order. */
  runs: readonly SeenRun[];
  /** The jobs whose enqueue the store confirmed. `key` is the number in the job's deduplication key, if it has one. */
  confirmed: readonly Readonly<{ id: string; key: number | undefined }>[];
  /** The violations that were detected while the schedule ran. */
  violations: readonly Violation[];
}>;

/**
 * Checks that each enqueued job ends once, has one effect if it is done, and has a bounded number of runs with
 * increasing tokens.
 */
export function violations(
  table: JobTable,
  { runs, confirmed, violations: seen }: Seen,
): readonly Violation[] {
  const broken: Violation[] = [...seen];
  const say = (invariant: Invariant, text: string): void => void broken.push({ invariant, text });
  const ends = Map.groupBy(table.log, ({ id }) => String(id));
  for (const { id } of confirmed) {
    if (!ends.has(id))
      say('nothing is lost', `job ${id} is ${table.jobs.get(Number(id))?.state ?? 'nowhere'}`);
  }
  for (const [id, rows] of ends) {
    if (rows.length > 1) say('a job ends once', `job ${id}: ${rows.map(({ state }) => state).join(' ')}`);
    const effects = Number(table.values.get(`effects of ${id}`) ?? 0);
    const wanted = rows.some(({ kind, state }) => kind === 'effect' && state === 'done') ? 1 : 0;
    if (effects !== wanted) say('a job that is done has one effect', `job ${id}: ${effects} of ${wanted}`);
    if (rows.some(({ crashes }) => crashes > MAX_CRASHES))
      say('runs are bounded', `job ${id} crashed too often`);
  }
  for (const [key, jobs] of Map.groupBy(confirmed, (job) => job.key)) {
    const ids = new Set(jobs.map(({ id }) => id));
    if (key !== undefined && ids.size > 1) say('a key is one job', `key ${key}: ${[...ids].join(' ')}`);
  }
  for (const [id, mine] of Map.groupBy(runs, (run) => run.id)) {
    for (const [index, run] of mine.entries()) {
      const before = mine[index - 1];
      if (before !== undefined && Number(run.token) <= Number(before.token))
        say('tokens grow', `job ${id}: ${before.token} ${run.token}`);
    }
  }
  return broken;
}
