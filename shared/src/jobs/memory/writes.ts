/** Transactions for the in-memory job store. Values, jobs and keys are staged until the commit. */
import type { Clock } from '../../core/clock.ts';
import { PermanentError, storeUnavailable } from '../../core/errors.ts';
import { hashOf } from '../../core/hash.ts';
import { LIMITS } from '../../core/message.ts';
import { MEMORY_PROJECT } from '../../outbox/memory/index.ts';
import type { Network } from '../../outbox/memory/table.ts';
import { type Row, rowOf } from '../../outbox/rows.ts';
import { fingerprintOf, type JobRecord, keyHash, newRecord } from '../decide.ts';
import { type CheckedJob, checkJobs, type Completion, type Enqueued, type Json } from '../job.ts';
import { type HeldJob, type JobWriter, keyConflictError, type SettlementResult } from '../job-store.ts';
import { type JobTable, type KeyRecord, stateOf } from './table.ts';

/** A `memoryJobs` transaction. It offers a key-value store in place of your own tables. */
export type MemoryJobTransaction = Readonly<{
  /** Returns the value set in this transaction, or else the committed value, or else undefined. */
  get(id: string): Promise<unknown>;
  /** Sets a value, which other transactions see after the commit. */
  set(id: string, value: unknown): void;
}>;

export type StagedWrites = Readonly<{
  values: Map<string, unknown>;
  jobs: Map<number, JobRecord>;
  keys: Map<string, KeyRecord>;
  /** Releases each key that the transaction has locked, including keys for which it wrote no job. */
  unlock: Map<string, () => void>;
}>;

export type MemoryWrites = JobWriter<MemoryJobTransaction> &
  Readonly<{
    open(): MemoryJobTransaction;
    /** Throws if the transaction has ended or belongs to another store. */
    stagedIn(tx: MemoryJobTransaction): StagedWrites;
    /** Applies the staged writes synchronously. */
    commit(staged: StagedWrites): void;
    /** Ends the transaction and releases its keys. */
    close(tx: MemoryJobTransaction): void;
  }>;

export function memoryWrites(table: JobTable, clock: Clock, network: Network): MemoryWrites {
  const openTransactions = new WeakMap<MemoryJobTransaction, StagedWrites>();

  const stagedIn = (tx: MemoryJobTransaction): StagedWrites => {
    const stagedWrites = typeof tx === 'object' && tx !== null ? openTransactions.get(tx) : undefined;
    if (stagedWrites === undefined)
      throw new PermanentError(
        'INVALID_JOB',
        'tx is not an open transaction of this store. Use store.transact().',
      );
    return stagedWrites;
  };

  /** Waits while another transaction is writing the key. */
  const lockKey = async (tx: MemoryJobTransaction, key: string): Promise<void> => {
    const staged = stagedIn(tx);
    if (staged.unlock.has(key)) return;
    for (
      let lockReleased = table.locks.get(key);
      lockReleased !== undefined;
      lockReleased = table.locks.get(key)
    ) {
      await lockReleased;
      // Meanwhile the transaction may have ended, or another of its writes may have taken the lock.
      if (stagedIn(tx).unlock.has(key)) return;
    }
    const { promise, resolve } = Promise.withResolvers<void>();
    table.locks.set(key, promise);
    staged.unlock.set(key, () => {
      table.locks.delete(key);
      resolve();
    });
  };

  const stageJob = (staged: StagedWrites, job: CheckedJob, key: string | undefined): JobRecord => {
    const payload = JSON.parse(JSON.stringify(job.payload)) as Json;
    const record = newRecord({ ...job, payload }, table.nextId(), key, clock.now());
    staged.jobs.set(record.id, record);
    return record;
  };

  const writeJob = async (tx: MemoryJobTransaction, job: CheckedJob): Promise<Enqueued> => {
    const staged = stagedIn(tx);
    if (job.key === undefined) return { kind: 'enqueued', id: String(stageJob(staged, job, undefined).id) };
    const key = keyHash(job.key);
    await lockKey(tx, key);
    const fingerprint = fingerprintOf(job);
    const keyRecord = staged.keys.get(key) ?? table.keys.get(key);
    if (keyRecord === undefined || (keyRecord.expiresMs ?? Infinity) <= clock.now()) {
      const { id } = stageJob(staged, job, key);
      staged.keys.set(key, { fingerprint, jobId: id });
      return { kind: 'enqueued', id: String(id) };
    }
    const id = String(keyRecord.jobId);
    if (keyRecord.fingerprint !== fingerprint) return { kind: 'conflict', first: id };
    return {
      kind: 'repeated',
      id,
      state: staged.jobs.get(keyRecord.jobId)?.state ?? stateOf(table, keyRecord.jobId),
    };
  };

  return {
    stagedIn,
    open() {
      const staged: StagedWrites = { values: new Map(), jobs: new Map(), keys: new Map(), unlock: new Map() };
      const tx: MemoryJobTransaction = {
        get: (id) => network('get', async () => staged.values.get(id) ?? table.values.get(id)),
        set: (id, value) => void staged.values.set(id, value),
      };
      openTransactions.set(tx, staged);
      return tx;
    },
    close(tx) {
      for (const unlock of openTransactions.get(tx)?.unlock.values() ?? []) unlock();
      openTransactions.delete(tx);
    },
    commit({ values, jobs, keys }) {
      for (const [key, { jobId }] of keys) {
        const committedKeyRecord = table.keys.get(key);
        const belongsToOtherJob = committedKeyRecord !== undefined && committedKeyRecord.jobId !== jobId;
        if (belongsToOtherJob && (committedKeyRecord.expiresMs ?? Infinity) > clock.now())
          throw storeUnavailable('The transaction has already ended.');
      }
      for (const [id, value] of values) table.values.set(id, value);
      for (const [id, job] of jobs) table.jobs.set(id, job);
      for (const [key, record] of keys) table.keys.set(key, record);
    },
    async write(tx, jobs) {
      const checkedJobs = checkJobs(jobs);
      stagedIn(tx);
      // Keys are locked in sorted order, so that two batches cannot deadlock.
      const jobsInKeyOrder = [...checkedJobs.entries()].toSorted(([, a], [, b]) =>
        (a.key ?? '') < (b.key ?? '') ? -1 : 1,
      );
      return network('write', async () => {
        const results: Enqueued[] = [];
        for (const [index, job] of jobsInKeyOrder) results[index] = await writeJob(tx, job);
        return results;
      });
    },
  };
}

/** The same limit as Firestore's outbox, so that tests catch oversized messages. */
const MAX_MESSAGE_BYTES = 1_040_000;

/** Stages a completion's follow-up jobs and returns its outbox rows, or the reason why it cannot commit. */
export async function prepareCompletion(
  { write }: JobWriter<MemoryJobTransaction>,
  tx: MemoryJobTransaction,
  held: HeldJob,
  { publish, enqueue }: Completion,
  nowMs: number,
): Promise<
  Readonly<{ kind: 'ready'; rows: readonly Row[] }> | Extract<SettlementResult, { kind: 'refused' }>
> {
  try {
    const conflict = (await write(tx, enqueue)).find(({ kind }) => kind === 'conflict');
    if (conflict?.kind === 'conflict') return { kind: 'refused', error: keyConflictError(conflict.first) };
    const limits = {
      maxMessageBytes: MAX_MESSAGE_BYTES,
      maxBytes: LIMITS.messageBytes,
      project: MEMORY_PROJECT,
      nowMs,
    };
    const idOf = (index: number): string => hashOf('job', held.id, held.token, String(index));
    return { kind: 'ready', rows: publish.map((message, index) => rowOf(idOf(index), message, limits)) };
  } catch (error) {
    if (error instanceof PermanentError) return { kind: 'refused', error };
    throw error;
  }
}
