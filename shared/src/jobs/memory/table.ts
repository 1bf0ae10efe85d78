/**
 * The committed data of the in-memory job store, which several simulated processes can share. Each function is
 * synchronous, and so atomic like a commit.
 */
import { type Change, type JobRecord, relaunch } from '../decide.ts';
import type { JobError, JobState } from '../job.ts';
import { FAILING_AFTER, type Vitals, windowOf } from '../health.ts';
import { KEY_RETENTION_MS, MOST_COUNTED } from '../job-store.ts';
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
type Sample = Readonly<{ atMs: number; backlog: number }>;
export type Start = Readonly<{ role: string; limitKey: string | undefined; atMs: number }>;

export type JobTable = Readonly<{
  jobs: Map<number, JobRecord>;
  keys: Map<string, KeyRecord>;
  dead: Map<number, DeadRecord>;
  log: LoggedRun[];
  samples: Sample[];
  /** The claims for roles that have rate limits. */
  starts: Start[];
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
  let ids = 0;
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
    nextId: () => (ids += 1),
  };
}

export function apply(table: JobTable, change: Change, nowMs: number): JobState {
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
  const found = key === undefined ? undefined : table.keys.get(key);
  if (key === undefined || found?.jobId !== id) return;
  table.keys.set(key, { ...found, expiresMs: nowMs + KEY_RETENTION_MS });
}

export function revive(table: JobTable, id: number, nowMs: number): boolean {
  const found = table.dead.get(id);
  if (found === undefined) return false;
  table.dead.delete(id);
  table.jobs.set(id, relaunch(found.record, nowMs));
  return true;
}

/** Returns the state of the job that a key points to. */
export function stateOf(table: JobTable, id: number): JobState {
  const found = table.jobs.get(id);
  if (found !== undefined) return found.state;
  if (table.dead.has(id)) return 'dead';
  return table.log.findLast((row) => row.id === id)?.state ?? 'done';
}

export function vitalsOf(table: JobTable, nowMs: number, windowMs: number): Vitals {
  const backlog = [...table.jobs.values()].filter(
    ({ state, runAtMs }) => state === 'ready' || (state === 'waiting' && runAtMs <= nowMs),
  );
  const samples = table.samples.filter(({ atMs }) => atMs > nowMs - windowMs);
  const waits = table.log
    .filter(({ finishedMs, claimedMs }) => claimedMs > 0 && finishedMs > nowMs - windowMs)
    .map(({ claimedMs, readyMs }) => claimedMs - readyMs);
  const failing = [...table.jobs.values()].filter(
    (job) => (job.uncountedFailures ?? 0) >= FAILING_AFTER,
  ).length;
  return {
    backlog: Math.min(MOST_COUNTED, backlog.length),
    longestWaitMs: backlog.reduce((most, { runAtMs }) => Math.max(most, nowMs - runAtMs), 0),
    ...windowOf(samples, waits),
    dead: Math.min(MOST_COUNTED, table.dead.size),
    ...(failing > 0 && { failing: Math.min(MOST_COUNTED, failing) }),
    snapshot: undefined,
    unseen: [],
  };
}

/** Removes the matching items and returns their number. */
export function drop<Item>(list: Item[], matches: (item: Item) => boolean): number {
  const kept = list.filter((item) => !matches(item));
  const dropped = list.length - kept.length;
  list.length = 0;
  for (const item of kept) list.push(item);
  return dropped;
}
