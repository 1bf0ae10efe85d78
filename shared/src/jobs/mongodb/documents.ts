/**
 * The stored form of jobs in MongoDB. One document holds a job, its key and its history until 14 days after the job
 * ends. Every state change therefore writes one document, which is atomic without a transaction.
 */
import { randomUUID } from 'node:crypto';
import type { Db, IndexDescription } from 'mongodb';
import { DEFAULT_MAX_ATTEMPTS } from '../../core/retry-budget.ts';
import { givesWay, type JobChange, type JobRecord } from '../decide.ts';
import { type JobState, type Json, LEGACY_MAX_ATTEMPTS } from '../job.ts';
import { type HeldJob, KEY_RETENTION_MS, type SettlementResult } from '../job-store.ts';

type StoredJobEnd = Readonly<{
  outcome: JobState;
  token: number;
  finishedMs: number;
  pickedUpMs?: number;
  ranMs?: number;
}>;

export type JobDocument = Omit<JobRecord, 'id' | 'state' | 'payload'> &
  Readonly<{
    _id: number;
    /** Absent until the first claim of a job that 0.17.0 or an earlier release enqueued. Those releases keep the fields that they don't know. */
    v?: 2;
    /** Changes with each write, and each write is conditional on it. */
    revision: string;
    state: JobState | 'discarded';
    /** A JSON string, so that any payload round-trips exactly. Absent once the job can never run again. */
    payload: string | undefined;
    fingerprint: string | undefined;
    /** The index keys of a ready job. `level` is its role and priority, and `keyLevel` adds its limit key. */
    level?: string | undefined;
    keyLevel?: string | undefined;
    /** For a running job: the ID of its lease document. */
    run?: string | undefined;
    /** Oldest first. A retried dead job has several entries. */
    ends: readonly StoredJobEnd[];
    finishedMs?: number | undefined;
    keyUntilMs?: number | undefined;
  }>;

export type Collections = ReturnType<typeof collectionsOf>;

export const collectionsOf = (db: Db, name: string) => ({
  jobs: db.collection<JobDocument>(name),
  /**
   * Leases of runs that were renewed or rescued, or that were released while a transaction locked their job
   * (`isReleased`).
   */
  leases: db.collection<{ _id: string; untilMs: number; isRevoked?: true; isReleased?: true }>(
    `${name}_lease`,
  ),
  /** The claims for roles that have rate limits. */
  starts: db.collection<{ role: string; limitKey: string | undefined; atMs: number }>(`${name}_start`),
  /** `_id` is the minute, in milliseconds since the epoch. */
  samples: db.collection<{ _id: number; backlog: number }>(`${name}_sample`),
  recurrences: db.collection<{ _id: string; madeMs: number }>(`${name}_recurrence`),
  /** `_id` is the role. */
  wakeUps: db.collection<{ _id: string; n: number }>(`${name}_wake`),
  /** The version, the last ID, the time of each election, and a count of the claims of each role with limits. */
  numbers: db.collection<{ _id: string; n: number }>(`${name}_number`),
});

export const DOCUMENT_FORMAT_VERSION = 1;

/** A hint for queries that sort by ID. Without it, the server might scan all finished jobs. */
export const STATE_INDEX = { state: 1, role: 1, _id: 1 } as const;

/** Partial, because a client with the strict Stable API cannot use sparse indexes. Those have the default names. */
const partialIndexOn = (field: keyof JobDocument): IndexDescription => ({
  key: { [field]: 1 },
  name: `${field}_partial`,
  partialFilterExpression: { [field]: { $exists: true } },
});

export const JOB_INDEXES: readonly IndexDescription[] = [
  { key: { level: 1, runAtMs: 1, _id: 1 } },
  { key: { keyLevel: 1, runAtMs: 1, _id: 1 } },
  { key: STATE_INDEX },
  { key: { runAtMs: 1 }, partialFilterExpression: { state: 'waiting' } },
  { ...partialIndexOn('key'), unique: true },
  partialIndexOn('keyUntilMs'),
  partialIndexOn('finishedMs'),
  partialIndexOn('uncountedFailures'),
];

export const UNFINISHED_STATES: readonly JobRecord['state'][] = ['ready', 'running', 'waiting'];
/** The maximum history entries per document, so that retries cannot grow it without limit. */
const MAX_HISTORY_ENTRIES = 100;

export const suspectLevel = (role: string, priority: number): string => `${role} suspect ${priority}`;
export const runIdOf = ({ id, token }: HeldJob): string => `${id} ${token}`;
export const isUnfinished = ({ state }: JobDocument): boolean =>
  UNFINISHED_STATES.some((candidate) => candidate === state);
export const stateOf = ({ state }: JobDocument): JobState => (state === 'discarded' ? 'dead' : state);

/** An ended job is mapped to `waiting`, so that no run appears to own it. */
export function recordOf({ _id, state, payload = 'null', ...rest }: JobDocument): JobRecord {
  const unfinishedState = UNFINISHED_STATES.find((candidate) => candidate === state) ?? 'waiting';
  return { ...rest, id: _id, state: unfinishedState, payload: JSON.parse(payload) as Json };
}

/** The record for a claim, which converts the limit that an earlier release has stored. */
export function recordToClaim(document: JobDocument): JobRecord {
  const { v, maxAttempts } = document;
  if (v !== undefined) return recordOf(document);
  return recordOf({
    ...document,
    v: 2,
    ...(maxAttempts === LEGACY_MAX_ATTEMPTS && { maxAttempts: DEFAULT_MAX_ATTEMPTS }),
    ...(maxAttempts === DEFAULT_MAX_ATTEMPTS && { hasOwnLimit: true }),
  });
}

/** The document after a change. */
export function documentOf(
  { fingerprint, ends }: Pick<JobDocument, 'fingerprint' | 'ends'>,
  change: JobChange,
  nowMs: number,
): JobDocument {
  const { id, ...record } = change.record;
  const { role, priority, crashes, limitKey = '', token, claimedMs, runAtMs } = record;
  const state = change.kind === 'kept' ? record.state : change.state;
  const level =
    crashes > 0
      ? suspectLevel(role, priority)
      : `${role} ${givesWay(change.record) ? 'retry ' : ''}${priority}`;
  const document: JobDocument = {
    ...record,
    _id: id,
    revision: randomUUID(),
    state,
    payload: JSON.stringify(record.payload),
    fingerprint,
    // A zero puts a failing job into this field's partial index, so that counting such jobs scans no others.
    uncountedFailures: record.uncountedFailures ?? (record.failingSinceMs === undefined ? undefined : 0),
    level: state === 'ready' ? level : undefined,
    keyLevel: state === 'ready' ? `${level} ${limitKey}` : undefined,
    run: state === 'running' ? runIdOf({ id: String(id), token: String(token) }) : undefined,
    ends,
    finishedMs: undefined,
  };
  if (change.kind === 'kept') return document;
  const times = record.state === 'running' && { pickedUpMs: claimedMs - runAtMs, ranMs: nowMs - claimedMs };
  const end: StoredJobEnd = { outcome: state, token, finishedMs: nowMs, ...times };
  const endedDocument = { ...document, ends: [...ends, end].slice(-MAX_HISTORY_ENTRIES), finishedMs: nowMs };
  return state === 'dead' ? { ...endedDocument, error: change.reason } : retireJob(endedDocument, nowMs);
}

/** A job that can never run again loses its payload now, and its key after the retention. */
export const retireJob = (document: JobDocument, nowMs: number): JobDocument => ({
  ...document,
  revision: randomUUID(),
  payload: undefined,
  error: undefined,
  uncountedFailures: undefined,
  keyUntilMs: document.key === undefined ? undefined : nowMs + KEY_RETENTION_MS,
});

/** Finds out what happened to a run that no longer owns its job. */
export function findEarlierSettlement(document: JobDocument | null, { token }: HeldJob): SettlementResult {
  const end = document?.ends.find((candidate) => String(candidate.token) === token);
  if (end !== undefined) return { kind: 'already', state: end.outcome };
  const isSameRun = document?.owner !== undefined && String(document.token) === token;
  return isSameRun ? { kind: 'already', state: stateOf(document) } : { kind: 'stolen' };
}
