/**
 * The committed data of the in-memory job store, which several simulated processes can share. Each function is
 * synchronous, and so atomic like a commit.
 */
import { STALLED_RETRY_MS } from '../../core/retry-budget.ts';
import { type JobChange, type JobRecord, relaunch } from '../decide.ts';
import type { JobError, JobState } from '../job.ts';
import { FAILURE_THRESHOLD, failureCounts, type Vitals, summarizePeriod } from '../health.ts';
import { KEY_RETENTION_MS, MAX_JOB_COUNT } from '../job-store.ts';
import { memoryTable, type Table } from '../../outbox/memory/table.ts';

type LoggedRun = Readonly<{
  id: number;
  role: string;
  kind: string;
  state: JobState;
  token: number;
  attempts: number;
  crashes: number;
  createdMs: number;
  readyMs: number;
  claimedMs: number;
  finishedMs: number;
}>;

/** `expiresMs` is absent while its job is unfinished, or dead. */
export type KeyRecord = Readonly<{ fingerprint: string; jobId: number; expiresMs?: number }>;
type DeadRecord = Readonly<{ record: JobRecord; reason: JobError; diedMs: number }>;
type BacklogSample = Readonly<{ atMs: number; backlog: number }>;
export type JobStart = Readonly<{ role: string; limitKey: string | undefined; atMs: number }>;

export type JobTable = Readonly<{
  jobs: Map<number, JobRecord>;
  keys: Map<string, KeyRecord>;
  dead: Map<number, DeadRecord>;
  log: LoggedRun[];
  samples: BacklogSample[];
  /** The claims for roles that have rate limits. */
  starts: JobStart[];
  /** Each recurrence's last processed due time, keyed by its ID as JSON. */
  recurrences: Map<string, number>;
  /** The keys that open transactions are writing. Each promise resolves when its transaction ends. */
  locks: Map<string, Promise<void>>;
  listeners: Set<(role?: string) => void>;
  /** The values that callers have set in transactions. */
  values: Map<string, unknown>;
  outbox: Table;
  /** Returns a new job ID. */
  nextId(): number;
}>;

export function memoryJobTable(): JobTable {
  let lastId = 0;
  return {
    jobs: new Map(),
    keys: new Map(),
    dead: new Map(),
    log: [],
    samples: [],
    starts: [],
    recurrences: new Map(),
    locks: new Map(),
    listeners: new Set(),
    values: new Map(),
    outbox: memoryTable(),
    nextId: () => (lastId += 1),
  };
}

export function applyChange(table: JobTable, change: JobChange, nowMs: number): JobState {
  const { record } = change;
  if (change.kind === 'kept') {
    table.jobs.set(record.id, record);
    return record.state;
  }
  table.jobs.delete(record.id);
  const { id, role, kind, token, attempts, crashes, createdMs, runAtMs, claimedMs } = record;
  const times = { createdMs, readyMs: runAtMs, claimedMs, finishedMs: nowMs };
  table.log.push({ id, role, kind, state: change.state, token, attempts, crashes, ...times });
  if (change.state === 'dead') table.dead.set(id, { record, reason: change.reason, diedMs: nowMs });
  else expireKey(table, record, nowMs);
  return change.state;
}

export function expireKey(table: JobTable, { key, id }: Pick<JobRecord, 'key' | 'id'>, nowMs: number): void {
  const keyRecord = key === undefined ? undefined : table.keys.get(key);
  if (key === undefined || keyRecord?.jobId !== id) return;
  table.keys.set(key, { ...keyRecord, expiresMs: nowMs + KEY_RETENTION_MS });
}

export function relaunchDead(table: JobTable, id: number, nowMs: number): boolean {
  const deadRecord = table.dead.get(id);
  if (deadRecord === undefined) return false;
  table.dead.delete(id);
  table.jobs.set(id, relaunch(deadRecord.record, nowMs));
  return true;
}

/** Returns the state of the job that a key points to. */
export function stateOf(table: JobTable, id: number): JobState {
  const record = table.jobs.get(id);
  if (record !== undefined) return record.state;
  if (table.dead.has(id)) return 'dead';
  return table.log.findLast((row) => row.id === id)?.state ?? 'done';
}

export function vitalsOf(table: JobTable, nowMs: number, windowMs: number): Vitals {
  const backlog = [...table.jobs.values()].filter(
    ({ state, runAtMs }) => state === 'ready' || (state === 'waiting' && runAtMs <= nowMs),
  );
  const samples = table.samples.filter(({ atMs }) => atMs > nowMs - windowMs);
  const pickUpWaitsMs = table.log
    .filter(({ finishedMs, claimedMs }) => claimedMs > 0 && finishedMs > nowMs - windowMs)
    .map(({ claimedMs, readyMs }) => claimedMs - readyMs);
  const isStalled = ({ uncountedFailures = 0, failingSinceMs = nowMs }: JobRecord): boolean =>
    uncountedFailures >= FAILURE_THRESHOLD || nowMs - failingSinceMs >= STALLED_RETRY_MS;
  const failingJobs = [...table.jobs.values()].filter(
    (job) => isStalled(job) || (job.failingSinceMs !== undefined && job.attempts >= FAILURE_THRESHOLD),
  );
  return {
    backlog: Math.min(MAX_JOB_COUNT, backlog.length),
    longestWaitMs: backlog.reduce((longest, { runAtMs }) => Math.max(longest, nowMs - runAtMs), 0),
    ...summarizePeriod(samples, pickUpWaitsMs),
    dead: Math.min(MAX_JOB_COUNT, table.dead.size),
    ...failureCounts(failingJobs.length, failingJobs.filter(isStalled).length),
    snapshot: undefined,
    unseen: [],
  };
}

/** Removes the matching items and returns their number. */
export function removeWhere<Item>(list: Item[], matches: (item: Item) => boolean): number {
  const keptItems = list.filter((item) => !matches(item));
  const removedCount = list.length - keptItems.length;
  list.length = 0;
  for (const item of keptItems) list.push(item);
  return removedCount;
}
