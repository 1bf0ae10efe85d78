/**
 * Renews leases, settles runs and rescues expired runs in MongoDB.
 *
 * A MongoDB transaction fails if it writes a document that changed after the transaction began. Renewals therefore
 * write a separate lease document, so they do not conflict with the handler's transaction. A rescue revokes that
 * document before it takes the job, so a concurrent renewal and rescue cannot both succeed.
 */
import type { ClientSession } from 'mongodb';
import { textOf, TransientError } from '../../core/errors.ts';
import { claimedJob, jobOf, promote, rescue, settle } from '../decide.ts';
import type { JobState } from '../job.ts';
import type {
  Exchange,
  ExchangeResponse,
  JobStore,
  RenewalResult,
  SettlementResult,
  Settlement,
} from '../job-store.ts';
import { claimJobs } from './claims.ts';
import {
  CONTENTION_RETRY_MS,
  type Database,
  isContention,
  isDuplicateKeyError,
  mapConcurrently,
} from './database.ts';
import {
  STATE_INDEX,
  documentOf,
  type JobDocument,
  recordOf,
  runIdOf,
  findEarlierSettlement,
  stateOf,
} from './documents.ts';

type LeaseOperations = Pick<JobStore<unknown>, 'exchange' | 'adopt' | 'rescue'>;

export function createLeaseOperations(db: Database, electionGraceMs: number): LeaseOperations {
  /** When any worker first saw this primary. Only administrators can read the actual election time. */
  let electionRecord: Readonly<{ _id: string; n: number }> | null = null;
  const readElectionTimeMs = async (election: string, nowMs: number): Promise<number> => {
    const _id = `election ${election}`;
    if (electionRecord?._id !== _id) {
      const options = { upsert: true, returnDocument: 'after' } as const;
      electionRecord = await db.numbers.findOneAndUpdate({ _id }, { $setOnInsert: { n: nowMs } }, options);
    }
    return electionRecord?.n ?? nowMs;
  };

  return {
    async exchange(owner, call, request) {
      // The claim comes first, so that it does not take what this call releases.
      const claimedJobs =
        request.claim === undefined ? [] : await claimJobs(db, { owner, call }, request.claim);
      return { ...(await renewAndSettle(db, request)), claimed: claimedJobs };
    },
    async adopt(owner, call) {
      // A majority read does not wait for pending writes. This write waits until every earlier claim has reached a
      // majority.
      await db.numbers.updateOne({ _id: 'adoptions' }, { $inc: { n: 1 } }, { upsert: true });
      const options = { sort: { _id: 1 }, hint: STATE_INDEX, readConcern: { level: 'majority' } } as const;
      const claimedDocuments = await db.jobs.find({ state: 'running', owner, call }, options).toArray();
      return claimedDocuments.map((document) => claimedJob(recordOf(document)));
    },
    async rescue(limit, { judgeLeases = true, onDead } = {}) {
      const { nowMs, election } = await db.primary();
      const dueJobs = await db.jobs
        .find({ state: 'waiting', runAtMs: { $lte: nowMs } }, { sort: { runAtMs: 1 }, limit })
        .toArray();
      const promotionResults = await mapConcurrently(dueJobs, async (storedJob) => {
        const record = promote(recordOf(storedJob), nowMs);
        return (
          record !== undefined &&
          db.replace(storedJob, documentOf(storedJob, { kind: 'kept', record }, nowMs))
        );
      });
      const mayRescue = nowMs >= (await readElectionTimeMs(election, nowMs)) + electionGraceMs;
      const expiredRuns = judgeLeases && mayRescue ? await findExpiredRuns(db, nowMs, limit) : [];
      const states = await mapConcurrently(expiredRuns, async (storedJob) => {
        const state = await rescueRun(db, storedJob, nowMs);
        if (state === 'dead') onDead?.(jobOf(recordOf(storedJob)));
        return state;
      });
      const countOf = (state: JobState): number => states.filter((candidate) => candidate === state).length;
      return {
        promoted: promotionResults.filter(Boolean).length,
        rescued: countOf('ready'),
        dead: countOf('dead'),
        cancelled: countOf('cancelled'),
        more: dueJobs.length === limit || expiredRuns.length === limit,
      };
    },
  };
}

async function renewAndSettle(db: Database, request: Exchange): Promise<Omit<ExchangeResponse, 'claimed'>> {
  const ids = [...request.renew, ...request.settle.map(({ held }) => held)].map(({ id }) => Number(id));
  if (ids.length === 0) return { renewed: [], settled: [] };
  const [{ nowMs }, jobDocuments] = await Promise.all([
    db.primary(),
    db.jobs.find({ _id: { $in: ids } }).toArray(),
  ]);
  const documents = new Map(jobDocuments.map((document) => [String(document._id), document]));

  const renewalResults = await mapConcurrently(
    request.renew,
    async ({ leaseMs, ...held }): Promise<RenewalResult> => {
      const document = documents.get(held.id);
      if (document?.run !== runIdOf(held)) return { kind: 'lost' };
      const leaseFilter = { _id: runIdOf(held), isRevoked: { $exists: false } };
      const extendLease = () =>
        db.leases.updateOne(leaseFilter, { $max: { untilMs: nowMs + leaseMs } }, { upsert: true });
      // The first insert may have collided with a delayed earlier renewal of this run, so try twice.
      return (await isApplied(extendLease())) || (await isApplied(extendLease()))
        ? { kind: 'renewed', cancelAsked: document.cancelAsked }
        : { kind: 'lost' };
    },
  );
  const settlementResults = await mapConcurrently(request.settle, (settlement) =>
    settleRun(db, documents.get(settlement.held.id) ?? null, settlement, nowMs),
  );
  return { renewed: renewalResults, settled: settlementResults };
}

/**
 * A failure or a release may follow a lost commit whose transaction still locks the job. A plain write would wait a
 * minute for that lock and hold up the worker's renewals. A transaction fails at once instead. The rescue then handles
 * the job, and counts no crash if the lease is marked as released.
 */
async function settleRun(
  db: Database,
  initialDocument: JobDocument | null,
  { held, ending }: Settlement,
  nowMs: number,
): Promise<SettlementResult> {
  const toSettledDocument = (storedJob: JobDocument): JobDocument | undefined => {
    const change = settle(recordOf(storedJob), held, ending, nowMs);
    return change && documentOf(storedJob, change, nowMs);
  };
  const writeSettlement = async (session?: ClientSession): Promise<SettlementResult> => {
    const { document, isChanged } = await db.change(initialDocument, toSettledDocument, session);
    return isChanged ? { kind: 'settled', state: stateOf(document) } : findEarlierSettlement(document, held);
  };
  if (ending.kind === 'done') return writeSettlement();
  try {
    return await db.retried(() => db.transact(writeSettlement), CONTENTION_RETRY_MS);
  } catch (error) {
    if (!isContention(error)) throw error;
    if (ending.kind === 'released' || (ending.kind === 'failed' && !ending.counts)) {
      const markReleasedUpdate = { $set: { isReleased: true }, $max: { untilMs: nowMs } } as const;
      await db.leases.updateOne({ _id: runIdOf(held) }, markReleasedUpdate, { upsert: true });
    }
    const text = `MongoDB: a settlement: ${textOf(error)}`;
    return { kind: 'refused', error: new TransientError('TRANSACTION_CONTENTION', text, { cause: error }) };
  }
}

type ExpiredRun = JobDocument & Readonly<{ lease: readonly Readonly<{ isReleased?: true }>[] }>;

const findExpiredRuns = (db: Database, nowMs: number, limit: number): Promise<ExpiredRun[]> =>
  db.jobs
    .aggregate<ExpiredRun>([
      { $match: { state: 'running', leaseUntilMs: { $lt: nowMs } } },
      { $lookup: { from: db.leases.collectionName, localField: 'run', foreignField: '_id', as: 'lease' } },
      { $match: { 'lease.untilMs': { $not: { $gte: nowMs } } } },
      { $limit: limit },
    ])
    .toArray();

/**
 * Returns undefined if a renewal or another write came first. After a crash between the two writes, the next pass
 * repeats both.
 */
async function rescueRun(
  db: Database,
  { lease, ...storedJob }: ExpiredRun,
  nowMs: number,
): Promise<JobState | undefined> {
  const record = recordOf(storedJob);
  const held = { id: String(storedJob._id), token: String(storedJob.token) };
  const change = lease[0]?.isReleased
    ? settle(record, held, { kind: 'released' }, nowMs)
    : rescue(record, nowMs);
  if (change === undefined || storedJob.run === undefined) return undefined;
  const revocation = db.leases.updateOne(
    { _id: storedJob.run, untilMs: { $lt: nowMs } },
    { $set: { isRevoked: true }, $setOnInsert: { untilMs: storedJob.leaseUntilMs } },
    { upsert: true },
  );
  const next = documentOf(storedJob, change, nowMs);
  if (!(await isApplied(revocation))) return undefined;
  try {
    // A plain write would wait for the transaction of a worker that died in its commit, and fail the whole pass.
    return (await db.transact((session) => db.replace(storedJob, next, session))) ? stateOf(next) : undefined;
  } catch (error) {
    if (isContention(error)) return undefined;
    throw error;
  }
}

/** If the document exists but does not match the filter, the upsert fails with a duplicate key. */
async function isApplied(upsert: Promise<unknown>): Promise<boolean> {
  try {
    await upsert;
    return true;
  } catch (error) {
    if (isDuplicateKeyError(error)) return false;
    throw error;
  }
}
