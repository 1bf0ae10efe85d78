/**
 * The job operations that need a MongoDB transaction: enqueuing, creating recurring jobs, and completing a job with its
 * handler's writes.
 *
 * If two transactions write the same key, MongoDB aborts the later one. Its retry then finds the key.
 */
import type { ClientSession } from 'mongodb';
import { ConfigError, PermanentError, TransientError } from '../../core/errors.ts';
import { fingerprintOf, keyHash, newRecord, settle } from '../decide.ts';
import { type CheckedJob, checkJobs, type Completion, type Enqueued } from '../job.ts';
import {
  type CronProgress,
  type HeldJob,
  type JobOutboxWriter,
  type JobStore,
  type JobTransaction,
  keyConflictError,
  type Recur,
  type RecurrenceId,
  type SettlementResult,
} from '../job-store.ts';
import {
  type Database,
  isTransactionAborted,
  isTransient,
  mapConcurrently,
  translateError,
} from './database.ts';
import { documentOf, type JobDocument, recordOf, findEarlierSettlement, stateOf } from './documents.ts';

/** Rejects with the errors of the driver. */
export async function writeJobs(
  db: Database,
  session: ClientSession,
  jobs: readonly CheckedJob[],
): Promise<readonly Enqueued[]> {
  if (jobs.length === 0) return [];
  const [{ nowMs }, firstId] = await Promise.all([db.primary(), reserveIds(db, jobs.length)]);
  const keys = jobs.map(({ key }) => (key === undefined ? undefined : keyHash(key)));
  const jobsByKey = await findJobsByKey(
    db,
    session,
    keys.filter((key) => key !== undefined),
    nowMs,
  );
  const newDocuments: JobDocument[] = [];
  const results = jobs.map((job, index): Enqueued => {
    const key = keys[index];
    const fingerprint = key && fingerprintOf(job);
    const existingJob = jobsByKey.get(key);
    if (existingJob !== undefined) {
      const id = String(existingJob._id);
      return existingJob.fingerprint === fingerprint
        ? { kind: 'repeated', id, state: stateOf(existingJob) }
        : { kind: 'conflict', first: id };
    }
    const record = newRecord(job, firstId + index, key, nowMs);
    const document: JobDocument = {
      ...documentOf({ fingerprint, ends: [] }, { kind: 'kept', record }, nowMs),
      v: 2,
    };
    newDocuments.push(document);
    if (key !== undefined) jobsByKey.set(key, document);
    return { kind: 'enqueued', id: String(record.id) };
  });
  // Insert in key order, so that one of two batches with the same keys always succeeds.
  const sortedDocuments = newDocuments.toSorted(({ key: leftKey = '' }, { key: rightKey = '' }) =>
    leftKey < rightKey ? -1 : 1,
  );
  if (sortedDocuments.length > 0) await db.jobs.insertMany(sortedDocuments, { session });
  return results;
}

/**
 * Reserves IDs and returns the first. It runs outside the transaction, or all enqueues would conflict on the counter.
 */
async function reserveIds(db: Database, count: number): Promise<number> {
  const previousCounter = await db.numbers.findOneAndUpdate(
    { _id: 'last ID' },
    { $inc: { n: count } },
    { upsert: true },
  );
  return Number(previousCounter?.n ?? 0) + 1;
}

/** The jobs that hold these keys. A key whose retention is over is freed. */
async function findJobsByKey(
  db: Database,
  session: ClientSession,
  keys: readonly string[],
  nowMs: number,
): Promise<Map<string | undefined, JobDocument>> {
  const documents =
    keys.length === 0 ? [] : await db.jobs.find({ key: { $in: keys } }, { session }).toArray();
  const { held = [], expired = [] } = Object.groupBy(documents, ({ keyUntilMs = Infinity }) =>
    keyUntilMs > nowMs ? 'held' : 'expired',
  );
  if (expired.length > 0)
    await db.jobs.updateMany({ _id: { $in: expired.map(({ _id }) => _id) } }, RELEASE_KEY_UPDATE, {
      session,
    });
  return new Map(held.map((document) => [document.key, document]));
}

export const RELEASE_KEY_UPDATE = { $unset: { key: true, fingerprint: true, keyUntilMs: true } } as const;

export function createRecurrenceOperations(db: Database): Pick<JobStore<unknown>, 'recurrences' | 'recur'> {
  const idOf = ({ role, name, cron }: RecurrenceId): string => `${role} ${name} ${cron}`;

  /** Returns the progress of each expression of a name, newest first. A new name starts at `nowMs`. */
  const readOrStart = async (id: RecurrenceId, nowMs: number): Promise<readonly CronProgress[]> => {
    const prefix = idOf({ ...id, cron: '' });
    const documents = await db.recurrences
      .find({ _id: { $regex: `^${prefix.replaceAll(/[^\w -]/g, '\\$&')}` } }, { sort: { madeMs: -1 } })
      .toArray();
    if (documents.length > 0)
      return documents.map(({ _id, madeMs }) => ({ cron: _id.slice(prefix.length), madeMs }));
    const existingRecurrence = await db.recurrences.findOneAndUpdate(
      { _id: idOf(id) },
      { $setOnInsert: { madeMs: nowMs } },
      { upsert: true },
    );
    return [{ cron: id.cron, madeMs: existingRecurrence?.madeMs ?? nowMs }];
  };

  /** Returns false if the stored progress is no longer `fromMs`. */
  const writeProgress = async ({ id, fromMs, toMs }: Recur, session: ClientSession): Promise<boolean> => {
    const [_id, progress] = [idOf(id), { madeMs: toMs }];
    if (fromMs === undefined) {
      const options = { session, upsert: true };
      return (
        (await db.recurrences.updateOne({ _id }, { $setOnInsert: progress }, options)).upsertedCount === 1
      );
    }
    return (
      (await db.recurrences.updateOne({ _id, madeMs: fromMs }, { $set: progress }, { session }))
        .matchedCount === 1
    );
  };

  return {
    async recurrences(ids) {
      const { nowMs } = await db.primary();
      const progress = await mapConcurrently(ids, async (id) => {
        const expressions = await readOrStart(id, nowMs);
        return {
          own: expressions.find(({ cron }) => cron === id.cron),
          other: expressions.find(({ cron }) => cron !== id.cron),
        };
      });
      return {
        nowMs,
        madeMs: progress.map(({ own }) => own?.madeMs),
        others: progress.map(({ other }) => other),
      };
    },
    async recur(request) {
      const checkedJobs = checkJobs(request.jobs);
      const advanceProgress = async (session: ClientSession): Promise<boolean> => {
        const isWritten = await writeProgress(request, session);
        if (isWritten) await writeJobs(db, session, checkedJobs);
        return isWritten;
      };
      return db.retried(() => db.transact(advanceProgress));
    },
  };
}

export async function handlerTransaction(
  db: Database,
  held: HeldJob,
  outbox: JobOutboxWriter<ClientSession> | undefined,
): Promise<JobTransaction<ClientSession>> {
  const { election } = await db.primary();
  const isSamePrimary = (): Promise<boolean> =>
    db.primary().then(
      (currentPrimary) => currentPrimary.election === election,
      () => false,
    );
  const session = db.begin();

  const completeJob = async ({ publish, enqueue }: Completion): Promise<SettlementResult> => {
    if (!session.inTransaction())
      throw new PermanentError(
        'TRANSACTION_OVER',
        "The job's transaction has already ended. Don't commit or abort it in the handler.",
      );
    const { nowMs } = await db.primary();
    const storedJob = await db.jobs.findOne({ _id: Number(held.id) }, { session });
    const change = storedJob && settle(recordOf(storedJob), held, { kind: 'done' }, nowMs);
    if (!change) return findEarlierSettlement(storedJob, held);
    const conflict = (await writeJobs(db, session, checkJobs(enqueue))).find(
      (result) => result.kind === 'conflict',
    );
    if (conflict !== undefined) throw keyConflictError(conflict.first);
    if (publish.length > 0) {
      const text =
        'The handler returned messages to publish, but the store has no outbox. Use mongodbJobs(db, { outbox }).';
      if (outbox === undefined) throw new ConfigError('OUTBOX_MISSING', text);
      try {
        await outbox.add(session, held, publish);
      } catch (error) {
        if (isTransient(error)) throw error;
        return { kind: 'refused', error };
      }
    }
    // The fence: a rescue since the transaction began makes this a write conflict.
    await db.replace(storedJob, documentOf(storedJob, change, nowMs), session);
    await session.commitTransaction();
    return { kind: 'settled', state: 'done' };
  };

  let isCommitting = false;
  return {
    tx: session,
    async commit(completion) {
      isCommitting = true;
      try {
        return await db.finish(session, () => completeJob(completion));
      } catch (error) {
        if (isTransactionAborted(error) && (await isSamePrimary())) {
          // This uses an attempt, so a handler whose transaction is always too slow is not retried forever.
          const text =
            "MongoDB aborted the job's transaction. Its default limit is 60 s, so call transaction() after any slow work.";
          return {
            kind: 'refused',
            error: new TransientError('TRANSACTION_TIMED_OUT', text, { cause: error }),
          };
        }
        const translatedError = translateError('a completion', error);
        if (translatedError instanceof TransientError) throw translatedError;
        return { kind: 'refused', error: translatedError };
      }
    },
    async rollback() {
      // The driver rejects an ended session, so a handler that keeps running cannot write outside its transaction.
      if (!isCommitting) await db.inTime('a rollback', () => session.endSession()).catch(() => {});
    },
  };
}
