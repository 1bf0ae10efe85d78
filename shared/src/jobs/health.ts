/** Evaluates the queue's health. The figures come from the database, so they do not depend on which process asks. */
import { type Duration, toMilliseconds } from '../core/duration.ts';
import { checkOptions, duration, durationFrom, integer } from '../core/options.ts';

/** The server's oldest snapshot, which keeps vacuum from removing dead rows. */
export type Snapshot = Readonly<{
  ageMs: number;
  /** A connection's process ID, or the name of a replication slot or a prepared transaction. */
  holder: string;
}>;

/** The measurements behind a health result. */
export type Vitals = Readonly<{
  /** The number of ready and due jobs, capped at 10,001. */
  backlog: number;
  /** How long the oldest counted job has been ready or due, in milliseconds. It is 0 if there is no backlog. */
  longestWaitMs: number;
  /** The mean backlog during the period, from one sample per minute. Undefined if there are no samples. */
  meanBacklog: number | undefined;
  /** How much of the period the samples cover, in milliseconds. */
  coveredMs: number;
  /**
   * The 95th percentile of the wait between ready and started, for jobs that ended in the period. Undefined if there
   * were none.
   */
  pickUpP95Ms: number | undefined;
  dead: number;
  /**
   * Jobs that are still retried after 5 failures, or after failing for an hour. A handler that polls with its own delay
   * does not count. Absent means 0.
   */
  failing?: number;
  /** @internal The failing jobs that have been failing for an hour, or 5 times in a row without using an attempt. */
  stalled?: number;
  /** Undefined if there is no open snapshot or the store does not track snapshots. */
  snapshot: Snapshot | undefined;
  /** The information that the database account is not allowed to read. Problems there go undetected. */
  unseen: readonly string[];
}>;

/** A job counts towards `Vitals.failing` from this many failures. */
export const FAILURE_THRESHOLD = 5;

export const failureCounts = (failing: number, stalled: number): Pick<Vitals, 'failing' | 'stalled'> => ({
  ...(failing > 0 && { failing }),
  ...(stalled > 0 && { stalled }),
});

export const SAMPLE_INTERVAL_MS = 60_000;
export const SAMPLE_RETENTION_MS = 86_400_000;

/** Summarizes a period from its backlog samples and its jobs' waiting times. */
export function summarizePeriod(
  samples: readonly Readonly<{ backlog: number }>[],
  waitsMs: readonly number[],
): Pick<Vitals, 'meanBacklog' | 'coveredMs' | 'pickUpP95Ms'> {
  const backlogSum = samples.reduce((total, { backlog }) => total + backlog, 0);
  return {
    meanBacklog: samples.length === 0 ? undefined : backlogSum / samples.length,
    coveredMs: samples.length * SAMPLE_INTERVAL_MS,
    pickUpP95Ms: waitsMs.toSorted((a, b) => a - b)[Math.ceil(waitsMs.length * 0.95) - 1],
  };
}

/** The thresholds above which `health` reports a problem. */
export type HealthOptions = Readonly<{
  /** The highest healthy mean number of ready jobs (default 100, at least 0). */
  backlog?: number;
  /**
   * The period over which the backlog and pick-up time are measured. It is also the longest that one job may stay ready
   * (default `1h`, from `1m` to `24h`).
   */
  backlogFor?: Duration;
  /** The longest healthy wait for a worker, at the 95th percentile (default `5s`, at least `0ms`). */
  pickUpP95?: Duration;
  /** The age of the oldest healthy database snapshot (default `5m`, at least `0ms`). */
  snapshotAge?: Duration;
}>;

/** One reason why the queue is unhealthy. */
export type HealthProblem = Readonly<{
  code: 'BACKLOG' | 'PICK_UP' | 'OLD_JOB' | 'OLD_SNAPSHOT' | 'FAILING';
  text: string;
}>;

/** Whether the problem means that a job is not moving, and not only that the queue is slow. */
export const isStall = ({ code }: HealthProblem): boolean => code === 'OLD_JOB' || code === 'FAILING';

/** Whether the queue is keeping up, with the measurements behind that result. */
export type Health = Readonly<{ ok: boolean; problems: readonly HealthProblem[]; vitals: Vitals }>;

export type Thresholds = Readonly<{
  backlog: number;
  backlogForMs: number;
  pickUpP95Ms: number;
  snapshotAgeMs: number;
}>;

/** Applies the defaults. Throws ConfigError for an invalid option. */
export function thresholdsOf(options: HealthOptions): Thresholds {
  checkOptions<HealthOptions>(options, {
    backlog: integer(0),
    backlogFor: durationFrom('1m', '24h'),
    pickUpP95: duration,
    snapshotAge: duration,
  });
  const { backlog = 100, backlogFor = '1h', pickUpP95 = '5s', snapshotAge = '5m' } = options;
  const backlogForMs = toMilliseconds(backlogFor, 'backlogFor');
  return {
    backlog,
    backlogForMs,
    pickUpP95Ms: toMilliseconds(pickUpP95, 'pickUpP95'),
    snapshotAgeMs: toMilliseconds(snapshotAge, 'snapshotAge'),
  };
}

/** The mean backlog is ignored until its samples cover half of the period. */
export function evaluateHealth(vitals: Vitals, thresholds: Thresholds): Health {
  const problems: HealthProblem[] = [];
  const { meanBacklog, coveredMs, pickUpP95Ms, longestWaitMs, snapshot, failing = 0 } = vitals;
  const hasEnoughSamples = coveredMs >= thresholds.backlogForMs / 2;
  if (meanBacklog !== undefined && hasEnoughSamples && meanBacklog > thresholds.backlog) {
    const text = `On average, ${Math.round(meanBacklog)} jobs were waiting for a worker. The threshold is ${thresholds.backlog}.`;
    problems.push({ code: 'BACKLOG', text });
  }
  if (pickUpP95Ms !== undefined && pickUpP95Ms > thresholds.pickUpP95Ms) {
    const text = `The slowest 5% of jobs waited ${pickUpP95Ms} ms or more for a worker. The threshold is ${thresholds.pickUpP95Ms} ms.`;
    problems.push({ code: 'PICK_UP', text });
  }
  // Both checks above depend on workers, so this one detects that no worker is running.
  if (longestWaitMs > thresholds.backlogForMs) {
    const text = `A job has waited ${Math.ceil(longestWaitMs / 1_000)} s for a worker. The threshold is ${thresholds.backlogForMs / 1_000} s.`;
    problems.push({ code: 'OLD_JOB', text });
  }
  if (snapshot !== undefined && snapshot.ageMs > thresholds.snapshotAgeMs) {
    const ageSeconds = Math.round(snapshot.ageMs / 1_000);
    const text = `The snapshot of ${snapshot.holder} is ${ageSeconds} s old. It blocks vacuum, which slows claims.`;
    problems.push({ code: 'OLD_SNAPSHOT', text });
  }
  if (failing > 0) {
    const text = `${failing} ${failing === 1 ? 'job keeps' : 'jobs keep'} failing. Run "jobs list --state waiting" to see the errors.`;
    problems.push({ code: 'FAILING', text });
  }
  return { ok: problems.length === 0, problems, vitals };
}
