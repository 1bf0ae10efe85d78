/**
 * Operator actions and queries for jobs in MongoDB: cancellation, dead jobs, counts, health, cleanup and single jobs.
 */
import type { Filter, Hint } from 'mongodb';
import { STALLED_RETRY_MS } from '../../core/retry-budget.ts';
import { cancel, CRASHED_ERROR, jobOf, relaunch } from '../decide.ts';
import {
  FAILURE_THRESHOLD,
  failureCounts,
  SAMPLE_INTERVAL_MS,
  SAMPLE_RETENTION_MS,
  summarizePeriod,
} from '../health.ts';
import { PRIORITIES } from '../job.ts';
import { type JobStore, LOG_RETENTION_MS, MAX_JOB_COUNT } from '../job-store.ts';
import type { JobView, JobViews } from '../job-views.ts';
import { MAX_RATE_PERIOD_MS } from '../limits.ts';
import { type Database, mapConcurrently } from './database.ts';
import {
  STATE_INDEX,
  documentOf,
  isUnfinished,
  type JobDocument,
  recordOf,
  retireJob,
  stateOf,
  suspectLevel,
  UNFINISHED_STATES,
} from './documents.ts';
import { RELEASE_KEY_UPDATE } from './transactions.ts';

type OperatorMethods = Pick<
  JobStore<unknown>,
  'cancel' | 'dead' | 'relaunch' | 'discard' | 'look' | 'vitals' | 'tidy'
>;
type JobFilter = Filter<JobDocument>;

/** The documents per delete, and the deletes per call. */
const BATCH_SIZE = 1_000;
const MAX_BATCHES = 20;
/** The pick-up time is computed from at most this many recent jobs. */
const MAX_SAMPLED_RUNS = 10_000;
/** An expired lease is kept for longer than any renewal can be in flight. */
const LEASE_RETENTION_MS = 86_400_000;

export function createOperations(db: Database): OperatorMethods {
  const countJobs = (filter: JobFilter): Promise<number> =>
    db.jobs.countDocuments(filter, { limit: MAX_JOB_COUNT });
  const backlogAt = async (nowMs: number): Promise<number> => {
    const [readyCount, dueCount] = await Promise.all([
      countJobs({ state: 'ready' }),
      countJobs({ state: 'waiting', runAtMs: { $lte: nowMs } }),
    ]);
    return Math.min(MAX_JOB_COUNT, readyCount + dueCount);
  };
  const readLongestWaitMs = async (filter: JobFilter, nowMs: number): Promise<number> => {
    const stages = [
      { $match: filter },
      { $limit: MAX_JOB_COUNT },
      { $group: { _id: null, sinceMs: { $min: '$runAtMs' } } },
    ];
    const [oldest] = await db.jobs.aggregate<{ sinceMs: number }>(stages).toArray();
    return nowMs - (oldest?.sinceMs ?? nowMs);
  };
  const updateDeadJobs = async (
    ids: readonly string[],
    next: (deadJob: JobDocument, nowMs: number) => JobDocument,
  ) => {
    const { nowMs } = await db.primary();
    const matchingJobs = await db.jobs.find({ _id: { $in: ids.map(Number) }, state: 'dead' }).toArray();
    return (
      await mapConcurrently(matchingJobs, (deadJob) => db.replace(deadJob, next(deadJob, nowMs)))
    ).filter(Boolean).length;
  };
  const writeInBatches = async (
    filter: JobFilter,
    write: (batch: JobFilter) => Promise<number>,
  ): Promise<number> => {
    let writtenCount = 0;
    for (let batchesLeft = MAX_BATCHES; batchesLeft > 0; batchesLeft -= 1) {
      const matchingJobs = await db.jobs
        .find(filter, { projection: { _id: 1 }, limit: BATCH_SIZE })
        .toArray();
      if (matchingJobs.length > 0)
        writtenCount += await write({ _id: { $in: matchingJobs.map(({ _id }) => _id) } });
      if (matchingJobs.length < BATCH_SIZE) break;
    }
    return writtenCount;
  };

  return {
    async cancel(id) {
      const { nowMs } = await db.primary();
      const { document, isChanged } = await db.change(
        await db.jobs.findOne({ _id: Number(id) }),
        (storedJob) =>
          isUnfinished(storedJob) ? documentOf(storedJob, cancel(recordOf(storedJob)), nowMs) : undefined,
      );
      if (!isChanged) return 'tooLate';
      return document.state === 'running' ? 'requested' : 'cancelled';
    },
    async dead({ role, limit, after }) {
      const { documents, next } = await pageOf(db, { state: 'dead', ...roleFilter(role) }, limit, after);
      const items = documents.map((dead) => ({
        ...jobOf(recordOf(dead)),
        reason: dead.error ?? CRASHED_ERROR,
        diedMs: dead.finishedMs ?? 0,
      }));
      return { items, ...(next !== undefined && { next }) };
    },
    relaunch: (ids) =>
      updateDeadJobs(ids, (dead, nowMs) =>
        documentOf(dead, { kind: 'kept', record: relaunch(recordOf(dead), nowMs) }, nowMs),
      ),
    discard: (ids) => updateDeadJobs(ids, (dead, nowMs) => retireJob({ ...dead, state: 'discarded' }, nowMs)),
    async look(role) {
      const countInState = (state: JobDocument['state']) => countJobs({ state, ...roleFilter(role) });
      const roles = role === undefined ? await readyRoles(db) : [role];
      const [readyCount, waitingCount, runningCount, deadCount, suspectCount] = await Promise.all([
        countInState('ready'),
        countInState('waiting'),
        countInState('running'),
        countInState('dead'),
        countJobs({
          level: {
            $in: roles.flatMap((roleName) => PRIORITIES.map((priority) => suspectLevel(roleName, priority))),
          },
        }),
      ]);
      return {
        ready: readyCount,
        waiting: waitingCount,
        running: runningCount,
        dead: deadCount,
        suspects: suspectCount,
      };
    },
    async vitals(windowMs) {
      const { nowMs } = await db.primary();
      const windowFilter = { $gt: nowMs - windowMs };
      const newestFirst = {
        sort: { finishedMs: -1 },
        limit: MAX_SAMPLED_RUNS,
        projection: { 'ends.pickedUpMs': 1 },
      } as const;
      const isStalled = [
        { uncountedFailures: { $gte: FAILURE_THRESHOLD } },
        { failingSinceMs: { $lte: nowMs - STALLED_RETRY_MS } },
      ];
      const countFailing = (...conditions: JobFilter[]): Promise<number> =>
        countJobs({ state: { $in: UNFINISHED_STATES }, uncountedFailures: { $gte: 0 }, $or: conditions });
      const [
        backlog,
        deadCount,
        failingCount,
        stalledCount,
        samples,
        finishedJobs,
        longestReadyWaitMs,
        longestDueWaitMs,
      ] = await Promise.all([
        backlogAt(nowMs),
        countJobs({ state: 'dead' }),
        countFailing(...isStalled, {
          failingSinceMs: { $exists: true },
          attempts: { $gte: FAILURE_THRESHOLD },
        }),
        countFailing(...isStalled),
        db.samples.find({ _id: windowFilter }).toArray(),
        db.jobs.find({ finishedMs: windowFilter }, newestFirst).toArray(),
        readLongestWaitMs({ state: 'ready' }, nowMs),
        readLongestWaitMs({ state: 'waiting', runAtMs: { $lte: nowMs } }, nowMs),
      ]);
      const waitsMs = finishedJobs.flatMap(({ ends }) => ends.at(-1)?.pickedUpMs ?? []);
      const longestWaitMs = Math.max(longestReadyWaitMs, longestDueWaitMs);
      return {
        backlog,
        longestWaitMs,
        dead: deadCount,
        ...failureCounts(failingCount, stalledCount),
        ...summarizePeriod(samples, waitsMs),
        snapshot: undefined,
        unseen: [],
      };
    },
    async tidy() {
      const { nowMs } = await db.primary();
      const sampleFilter = { _id: nowMs - (nowMs % SAMPLE_INTERVAL_MS) };
      await db.samples.updateOne(
        sampleFilter,
        { $setOnInsert: { backlog: await backlogAt(nowMs) } },
        { upsert: true },
      );
      await db.samples.deleteMany({ _id: { $lt: nowMs - SAMPLE_RETENTION_MS } });
      await db.starts.deleteMany({ atMs: { $lt: nowMs - MAX_RATE_PERIOD_MS } });
      await db.leases.deleteMany({ untilMs: { $lt: nowMs - LEASE_RETENTION_MS } });
      const releasedKeyCount = await writeInBatches(
        { keyUntilMs: { $lte: nowMs } },
        async (batch) => (await db.jobs.updateMany(batch, RELEASE_KEY_UPDATE)).modifiedCount,
      );
      const deletedJobCount = await writeInBatches(
        { finishedMs: { $lte: nowMs - LOG_RETENTION_MS }, state: { $ne: 'dead' }, key: { $exists: false } },
        async (batch) => (await db.jobs.deleteMany(batch)).deletedCount,
      );
      return { keys: releasedKeyCount, logged: deletedJobCount };
    },
  };
}

export const createJobViews = (db: Database): JobViews => ({
  async list({ role, state, pageSize, pageToken }) {
    const filter = { state: state ?? { $in: UNFINISHED_STATES }, ...roleFilter(role) };
    const { documents, next } = await pageOf(db, filter, pageSize, pageToken);
    return { jobs: documents.map(viewOf), ...(next !== undefined && { nextPageToken: next }) };
  },
  async finished({ role: requestedRole, state, pageSize, pageToken }) {
    // Most documents are done, so reading by ID fills a page sooner than sorting all of them.
    const hint = state === 'done' && requestedRole === undefined ? { _id: 1 } : STATE_INDEX;
    const { documents, next } = await pageOf(
      db,
      { state, ...roleFilter(requestedRole) },
      pageSize,
      pageToken,
      hint,
    );
    const jobs = documents.map(({ _id, role, kind, attempts, finishedMs = 0 }) => ({
      id: String(_id),
      role,
      kind,
      attempts,
      finishedAt: new Date(finishedMs),
    }));
    return { jobs, ...(next !== undefined && { nextPageToken: next }) };
  },
  async show(id) {
    const document = await db.jobs.findOne({ _id: Number(id) });
    if (document === null) return undefined;
    const { run, owner = '', leaseUntilMs, cancelAsked, payload, ends } = document;
    const renewedLease = run === undefined ? null : await db.leases.findOne({ _id: run });
    return {
      ...viewOf(document),
      state: stateOf(document),
      ...(payload !== undefined && { payload: recordOf(document).payload }),
      ...(run !== undefined && { lease: { owner, until: new Date(renewedLease?.untilMs ?? leaseUntilMs) } }),
      cancelAsked,
      ends: ends.map(({ finishedMs, token: _token, ...end }) => ({
        ...end,
        finishedAt: new Date(finishedMs),
      })),
    };
  },
});

function viewOf(document: JobDocument): JobView {
  const { id, role, kind, state, priority, attempts, maxAttempts, crashes, error } = recordOf(document);
  const times = { createdAt: new Date(document.createdMs), runAt: new Date(document.runAtMs) };
  return {
    id: String(id),
    role,
    kind,
    state,
    priority,
    attempts,
    maxAttempts,
    crashes,
    ...times,
    ...(error && { error }),
  };
}

/** One index seek for each role. The command `distinct` is not in the Stable API. */
async function readyRoles(db: Database): Promise<readonly string[]> {
  const stages = [
    { $match: { state: 'ready' } },
    { $sort: { state: 1, role: 1 } },
    { $group: { _id: '$role' } },
  ];
  return (await db.jobs.aggregate<{ _id: string }>(stages).toArray()).map(({ _id }) => _id);
}

const roleFilter = (role: string | undefined) => (role === undefined ? {} : { role });

/** Newest first. */
async function pageOf(
  db: Database,
  filter: JobFilter,
  size: number,
  after: string | undefined,
  hint: Hint = STATE_INDEX,
) {
  const cursorFilter = after === undefined ? {} : { _id: { $lt: Number(after) } };
  const matchingJobs = await db.jobs
    .find({ ...filter, ...cursorFilter }, { sort: { _id: -1 }, limit: size + 1, hint })
    .toArray();
  const documents = matchingJobs.slice(0, size);
  return { documents, next: matchingJobs.length > size ? String(documents.at(-1)?._id) : undefined };
}
