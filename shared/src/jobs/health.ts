/**
 * Whether the queue keeps up, judged by what the database says of the last hour and not by what a process remembers.
 */
import { type Duration, toMilliseconds } from '../core/duration.ts';
import { checkOptions, duration, durationFrom, whole } from '../core/options.ts';

/** The oldest snapshot of the server, which keeps dead rows from being removed. */
export type Snapshot = Readonly<{
  ageMs: number;
  /** A connection's process ID, or the name of a replication slot or a prepared transaction. */
  holder: string;
}>;

/** The figures by which the health of jobs is judged. */
export type Vitals = Readonly<{
  /** Ready and due jobs now; at most 10,001 are counted. */
  backlog: number;
  /** How long the oldest of those that were counted has been ready or due, in milliseconds; 0 without a backlog. */
  longestWaitMs: number;
  /** The mean of the samples in the window, one a minute; undefined while there is none. */
  meanBacklog: number | undefined;
  /** The part of the window that the samples cover, in milliseconds. */
  coveredMs: number;
  /** 95 % of the runs in the window began within so long after their job was ready; undefined where none did. */
  pickUpP95Ms: number | undefined;
  dead: number;
  /** Unfinished jobs whose last 5 or more runs failed without using an attempt. Absent means 0. */
  failing?: number;
  /** Undefined where the store has no such thing. */
  snapshot: Snapshot | undefined;
  /** What the account may not see, so that a missing figure is not taken for a good one. */
  unseen: readonly string[];
}>;

/** A job counts towards `Vitals.failing` from this many consecutive uncounted failures. */
export const FAILING_AFTER = 5;

export const SAMPLE_EVERY_MS = 60_000;
export const SAMPLE_RETENTION_MS = 86_400_000;

/** The figures of a window, from its samples and from how long each of its runs waited to be picked up. */
export function windowOf(
  samples: readonly Readonly<{ backlog: number }>[],
  waitsMs: readonly number[],
): Pick<Vitals, 'meanBacklog' | 'coveredMs' | 'pickUpP95Ms'> {
  const sum = samples.reduce((total, { backlog }) => total + backlog, 0);
  return {
    meanBacklog: samples.length === 0 ? undefined : sum / samples.length,
    coveredMs: samples.length * SAMPLE_EVERY_MS,
    pickUpP95Ms: waitsMs.toSorted((one, other) => one - other)[Math.ceil(waitsMs.length * 0.95) - 1],
  };
}

/** The thresholds above which jobs are not healthy. */
export type HealthOptions = Readonly<{
  /** The mean number of waiting jobs above which the queue is behind (default 100, from 0). */
  backlog?: number;
  /** Over how long the mean is taken, and how long one job may stay ready (default `1h`, `1m` to `24h`: samples are kept for a day). */
  backlogFor?: Duration;
  /** Above which the 95th percentile of the time until a job is picked up is named (default `5s`, from `0ms`). */
  pickUpP95?: Duration;
  /** How old a snapshot may be before it is named (default `5m`, from `0ms`). */
  snapshotAge?: Duration;
}>;

/** One reason for which jobs are not healthy. */
export type HealthProblem = Readonly<{
  code: 'BACKLOG' | 'PICK_UP' | 'OLD_JOB' | 'OLD_SNAPSHOT' | 'FAILING';
  text: string;
}>;

/** Whether jobs are worked in time, with the figures that the verdict rests on. */
export type Health = Readonly<{ ok: boolean; problems: readonly HealthProblem[]; vitals: Vitals }>;

export type Thresholds = Readonly<{
  backlog: number;
  backlogForMs: number;
  pickUpP95Ms: number;
  snapshotAgeMs: number;
}>;

/** Throws ConfigError. The defaults are those of a task queue in a city platform's production: 100 for an hour, 5 s. */
export function thresholdsOf(options: HealthOptions): Thresholds {
  checkOptions<HealthOptions>(options, {
    backlog: whole(0),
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

/** A mean says nothing until its samples cover half of the window. */
export function judge(vitals: Vitals, thresholds: Thresholds): Health {
  const problems: HealthProblem[] = [];
  const { meanBacklog, coveredMs, pickUpP95Ms, longestWaitMs, snapshot, failing = 0 } = vitals;
  const isCovered = coveredMs >= thresholds.backlogForMs / 2;
  if (meanBacklog !== undefined && isCovered && meanBacklog > thresholds.backlog) {
    const text = `${Math.round(meanBacklog)} jobs waited on average; accepted: ${thresholds.backlog}`;
    problems.push({ code: 'BACKLOG', text });
  }
  if (pickUpP95Ms !== undefined && pickUpP95Ms > thresholds.pickUpP95Ms) {
    const text = `5 % of the runs began later than ${pickUpP95Ms} ms after their job was ready; accepted: ${thresholds.pickUpP95Ms} ms`;
    problems.push({ code: 'PICK_UP', text });
  }
  // Samples and runs come from workers, so the two figures above say nothing where no worker runs.
  if (longestWaitMs > thresholds.backlogForMs) {
    const text = `a job has waited ${Math.ceil(longestWaitMs / 1_000)} s for a worker; accepted: ${thresholds.backlogForMs / 1_000} s`;
    problems.push({ code: 'OLD_JOB', text });
  }
  if (snapshot !== undefined && snapshot.ageMs > thresholds.snapshotAgeMs) {
    const age = Math.round(snapshot.ageMs / 1_000);
    const text = `${snapshot.holder} holds a snapshot that is ${age} s old: dead rows stay, and claims become slower`;
    problems.push({ code: 'OLD_SNAPSHOT', text });
  }
  if (failing > 0) {
    const text = `${failing} ${failing === 1 ? 'job has' : 'jobs have'} failed at least ${FAILING_AFTER} times in a row without using an attempt; "jobs list" shows the errors`;
    problems.push({ code: 'FAILING', text });
  }
  return { ok: problems.length === 0, problems, vitals };
}
