/**
 * The job state machine. Each function is pure and takes a record and the store's time, so a store only has to read,
 * decide and write atomically. A function returns undefined if nothing changes.
 */
import { type BackoffRange, exponentialBackoffMs } from '../async/backoff.ts';
import { hashOf } from '../core/hash.ts';
import type { ClaimQuery, Ending, HeldJob } from './job-store.ts';
import {
  type CheckedJob,
  type ClaimedJob,
  type Job,
  type JobError,
  type JobState,
  type Json,
  MAX_CRASHES,
  type Priority,
  PROMPT_RUNS,
} from './job.ts';

export type JobRecord = Readonly<{
  /** Increases with each enqueued job. */
  id: number;
  role: string;
  kind: string;
  payload: Json;
  /** The hash of its key. */
  key: string | undefined;
  limitKey: string | undefined;
  state: 'ready' | 'running' | 'waiting';
  priority: Priority;
  /** When the job becomes due, or when it became ready. */
  runAtMs: number;
  attempts: number;
  crashes: number;
  /** Consecutive failed runs that used no attempt. Absent or undefined means 0. */
  uncountedFailures?: number | undefined;
  /** Runs that exceeded `runTimeout`. Absent or undefined means 0. */
  timeouts?: number | undefined;
  /** When its failures began. Absent or undefined if it has not failed, or if its handler is polling. */
  failingSinceMs?: number | undefined;
  maxAttempts: number;
  /** As in `CheckedJob`. */
  hasOwnLimit?: true;
  /** 0 before the first claim. */
  token: number;
  /** The worker and the call that last claimed the job. A rescue clears both. */
  owner: string | undefined;
  call: number | undefined;
  /** Meaningful only while the job is running. */
  leaseUntilMs: number;
  claimedMs: number;
  cancelAsked: boolean;
  error: JobError | undefined;
  createdMs: number;
  traceparent: string | undefined;
}>;

type EndState = Extract<JobState, 'done' | 'dead' | 'cancelled'>;

/** The job either stays unfinished or ends. */
export type JobChange = Readonly<
  | { kind: 'kept'; record: JobRecord }
  | { kind: 'ended'; state: EndState; record: JobRecord; reason: JobError }
>;

export type Claim = Readonly<{ owner: string; call: number; leaseMs: number }>;

const EMPTY_JOB_ERROR: JobError = { code: '', text: '' };
export const CRASHED_ERROR: JobError = {
  code: 'CRASHED',
  text: 'The lease expired because the worker crashed, stalled or lost its connection.',
};

/** The claim counts the attempt and issues a fencing token above all earlier ones. */
export const claim = (record: JobRecord, { owner, call, leaseMs }: Claim, nowMs: number): JobRecord => ({
  ...record,
  state: 'running',
  owner,
  call,
  attempts: record.attempts + 1,
  token: tokenAfter(record.token, nowMs),
  claimedMs: nowMs,
  leaseUntilMs: nowMs + leaseMs,
});

/** Based on microseconds, so tokens still increase after a failover that loses recent commits. */
export const tokenAfter = (token: number, nowMs: number): number =>
  Math.max(token + 1, Math.floor(nowMs * 1_000));

/** Whether the run still owns the job. Every write by a worker is conditional on this. */
const isHeldBy = (record: JobRecord | undefined, { id, token }: HeldJob): record is JobRecord =>
  record !== undefined &&
  record.state === 'running' &&
  String(record.id) === id &&
  String(record.token) === token;

export const renew = (record: JobRecord, held: HeldJob, leaseMs: number, nowMs: number) =>
  isHeldBy(record, held) ? { ...record, leaseUntilMs: nowMs + leaseMs } : undefined;

export function settle(
  record: JobRecord,
  held: HeldJob,
  ending: Ending,
  nowMs: number,
): JobChange | undefined {
  return isHeldBy(record, held) ? applyEnding(record, ending, nowMs) : undefined;
}

function applyEnding(record: JobRecord, ending: Ending, nowMs: number): JobChange {
  switch (ending.kind) {
    case 'done':
      return { kind: 'ended', state: 'done', record, reason: EMPTY_JOB_ERROR };
    case 'dead':
      return { kind: 'ended', state: 'dead', record, reason: ending.error };
    case 'cancelled':
      return { kind: 'ended', state: 'cancelled', record, reason: EMPTY_JOB_ERROR };
    case 'released': {
      const attempts = record.attempts - 1;
      if (record.cancelAsked) return { kind: 'ended', state: 'cancelled', record, reason: EMPTY_JOB_ERROR };
      return { kind: 'kept', record: { ...record, state: 'ready', attempts } };
    }
    case 'failed': {
      const { error, delayMs, counts, failingForMs } = ending;
      if (record.cancelAsked) return { kind: 'ended', state: 'cancelled', record, reason: error };
      if (counts && record.attempts >= record.maxAttempts) {
        return { kind: 'ended', state: 'dead', record, reason: error };
      }
      const attempts = record.attempts - (counts ? 0 : 1);
      const runAtMs = nowMs + delayMs;
      const state = delayMs > 0 ? 'waiting' : 'ready';
      const failures = {
        uncountedFailures: counts ? undefined : (record.uncountedFailures ?? 0) + 1,
        timeouts: error.code === 'RUN_TOO_LONG' ? (record.timeouts ?? 0) + 1 : record.timeouts,
        failingSinceMs:
          failingForMs === undefined ? undefined : (record.failingSinceMs ?? nowMs - failingForMs),
      };
      return { kind: 'kept', record: { ...record, ...failures, state, attempts, error, runAtMs } };
    }
  }
}

/** Handles an expired lease: counts a crash, and decides whether the job is dead before it can run again. */
export function rescue(record: JobRecord, nowMs: number): JobChange | undefined {
  if (record.state !== 'running' || record.leaseUntilMs >= nowMs) return undefined;
  const crashes = record.crashes + 1;
  const crashedRecord = { ...record, crashes, owner: undefined, call: undefined };
  if (record.cancelAsked)
    return { kind: 'ended', state: 'cancelled', record: crashedRecord, reason: EMPTY_JOB_ERROR };
  if (record.attempts >= record.maxAttempts || crashes >= MAX_CRASHES) {
    return { kind: 'ended', state: 'dead', record: crashedRecord, reason: CRASHED_ERROR };
  }
  return { kind: 'kept', record: { ...crashedRecord, state: 'ready', error: CRASHED_ERROR } };
}

export const promote = (record: JobRecord, nowMs: number): JobRecord | undefined =>
  record.state === 'waiting' && record.runAtMs <= nowMs ? { ...record, state: 'ready' } : undefined;

/** Flags a running job for cancellation. Any other job is canceled at once. */
export const cancel = (record: JobRecord): JobChange =>
  record.state === 'running'
    ? { kind: 'kept', record: { ...record, cancelAsked: true } }
    : { kind: 'ended', state: 'cancelled', record, reason: EMPTY_JOB_ERROR };

/** Makes a dead job ready again. It keeps its ID and its last token, so later tokens stay higher. */
export const relaunch = (record: JobRecord, nowMs: number): JobRecord => ({
  ...record,
  state: 'ready',
  attempts: 0,
  crashes: 0,
  uncountedFailures: undefined,
  timeouts: undefined,
  failingSinceMs: undefined,
  owner: undefined,
  call: undefined,
  cancelAsked: false,
  error: undefined,
  runAtMs: nowMs,
});

/** Builds the record for a new job. `key` is the hash of its key. */
export function newRecord(job: CheckedJob, id: number, key: string | undefined, nowMs: number): JobRecord {
  const { role, kind, payload, limitKey, priority, maxAttempts, hasOwnLimit, traceparent } = job;
  const runAtMs = Math.max(job.atMs ?? nowMs + job.delayMs, nowMs);
  return {
    id,
    role,
    kind,
    payload,
    key,
    limitKey,
    state: runAtMs > nowMs ? 'waiting' : 'ready',
    priority,
    runAtMs,
    attempts: 0,
    crashes: 0,
    maxAttempts,
    ...(hasOwnLimit && { hasOwnLimit }),
    token: 0,
    owner: undefined,
    call: undefined,
    leaseUntilMs: 0,
    claimedMs: 0,
    cancelAsked: false,
    error: undefined,
    createdMs: nowMs,
    traceparent,
  };
}

export const jobOf = (record: JobRecord): Job => ({
  id: String(record.id),
  role: record.role,
  kind: record.kind,
  payload: record.payload,
  priority: record.priority,
  attempt: record.attempts,
  maxAttempts: record.maxAttempts,
  crashes: record.crashes,
  createdMs: record.createdMs,
  readyMs: record.runAtMs,
});

export const claimedJob = (record: JobRecord): ClaimedJob => ({
  ...jobOf(record),
  token: String(record.token),
  claimedMs: record.claimedMs,
  traceparent: record.traceparent ?? null,
  ...(record.uncountedFailures ? { uncountedFailures: record.uncountedFailures } : {}),
  ...(record.timeouts !== undefined && { timeouts: record.timeouts }),
  ...(record.hasOwnLimit && { hasOwnLimit: true }),
});

/** Whether a job that is not running gives way to other jobs. Suspects have their own rule. */
export const givesWay = ({ failingSinceMs, crashes, attempts, uncountedFailures = 0 }: JobRecord): boolean =>
  failingSinceMs !== undefined && crashes === 0 && attempts + uncountedFailures >= PROMPT_RUNS;

/** Lower ranks are claimed first. Each priority level is worth `ageingMs` of waiting. */
export function rankOf(
  record: JobRecord | undefined,
  { ageingMs, lastRetryMs = -Infinity }: Pick<ClaimQuery, 'ageingMs' | 'lastRetryMs'>,
): number {
  if (record === undefined) return Infinity;
  const queuedMs = givesWay(record) ? Math.max(record.runAtMs, lastRetryMs) : record.runAtMs;
  return queuedMs - record.priority * Math.min(ageingMs, STRICT_AGEING_MS);
}

/**
 * Orders ready jobs by the rank of their level's oldest job, and by time within a level. The jobs that give way have
 * separate levels.
 */
export function orderByLevel(
  records: readonly JobRecord[],
  query: ClaimQuery,
  levelOf: (record: JobRecord) => string,
): readonly JobRecord[] {
  const levels = Map.groupBy(records, (record) => `${givesWay(record)} ${levelOf(record)}`);
  return [...levels.values()]
    .map((level) => level.toSorted((a, b) => a.runAtMs - b.runAtMs || a.id - b.id))
    .toSorted(([a], [b]) => rankOf(a, query) - rankOf(b, query) || (a?.runAtMs ?? 0) - (b?.runAtMs ?? 0))
    .flat();
}

/** About 31 years per priority level, which makes priorities strict. */
export const STRICT_AGEING_MS = 1e12;

/**
 * Chooses the jobs for a claim. A level is one role and priority. If the query allows a suspect, one is included if it
 * ranks first or a slot is left.
 */
export function chooseJobs(records: Iterable<JobRecord>, query: ClaimQuery): readonly JobRecord[] {
  const roles = new Set(query.roles.map(({ role }) => role));
  const readyJobs = [...records].filter(({ state, role }) => state === 'ready' && roles.has(role));
  const rank = (record: JobRecord | undefined): number => rankOf(record, query);
  const regularJobs = orderByLevel(
    readyJobs.filter(({ crashes }) => crashes === 0),
    query,
    ({ role, priority }) => `${role} ${priority}`,
  );
  const suspect = query.suspect
    ? readyJobs.filter(({ crashes }) => crashes > 0).toSorted((a, b) => rank(a) - rank(b))[0]
    : undefined;
  const includesSuspect =
    suspect !== undefined && (rank(suspect) <= rank(regularJobs[0]) || regularJobs.length < query.limit);
  return includesSuspect
    ? [suspect, ...regularJobs.slice(0, query.limit - 1)]
    : regularJobs.slice(0, query.limit);
}

export type Backoff = BackoffRange;

/** Exponential backoff with 50% jitter, so that jobs that failed together are not retried together. */
export const backoffMs = (attempt: number, backoff: Backoff, random: number): number =>
  Math.round(exponentialBackoffMs(attempt, backoff) * (1 - random / 2));

export const keyHash = (key: string): string => hashOf('job key', key);

export const fingerprintOf = (job: Readonly<{ role: string; kind: string; payload: Json }>): string =>
  hashOf(job.role, job.kind, toCanonicalJson(JSON.parse(JSON.stringify(job.payload)) as Json));

/** Serializes with sorted object keys, so that key order does not matter, as in `jsonb`. */
function toCanonicalJson(value: Json | undefined): string {
  if (Array.isArray(value)) return `[${value.map((item: Json) => toCanonicalJson(item)).join(',')}]`;
  if (typeof value !== 'object' || value === null) return JSON.stringify(value);
  const members = Object.entries(value as Readonly<Record<string, Json | undefined>>)
    .filter(([, member]) => member !== undefined)
    .toSorted(([a], [b]) => (a < b ? -1 : 1));
  return `{${members.map(([name, member]) => `${JSON.stringify(name)}:${toCanonicalJson(member)}`).join(',')}}`;
}
