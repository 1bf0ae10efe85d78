/**
 * The port for storing saga instances. An instance is read and written in the transaction that handles its event, so it
 * commits together with the inbox record and the outgoing messages.
 */
import type { Instance, SagaRef, SagaState } from './instance.ts';
import { STEP_RETENTION_MS } from './step-records.ts';

/** An instance, if there is one, and the time of the read. */
export type FoundInstance = Readonly<{
  instance: Instance | undefined;
  /** The time of the read by the store's clock, in milliseconds since the epoch. */
  nowMs: number;
}>;

export type DueInstance = Readonly<{ ref: SagaRef; wakeAtMs: number }>;

export type Page<Item> = Readonly<{ items: readonly Item[] /** Absent on the last page. */; next?: string }>;

export type SagaQuery = Readonly<{
  consumer: string;
  saga?: string;
  state?: SagaState;
  parked?: boolean;
  version?: number;
  /** Only instances that started before this time, in milliseconds since the epoch. */
  startedBeforeMs?: number;
  limit: number;
  /** The previous page's `next`, for the same query. */
  after?: string;
}>;

/** Stores an orchestrator's instances. `Tx` is the transaction type of the inbox that wraps the orchestrator. */
export type SagaStore<Tx> = Readonly<{
  /**
   * Returns the project of short topic IDs, or undefined if the client does not know it yet. Without a project, callers
   * must use full topic names or the `projectId` option.
   */
  project?(): string | undefined;
  /**
   * Reads an instance, before the transaction's first write. The transaction must not commit if another one changes the
   * instance in between. Rejects with `UNREADABLE_SAGA` for an unrecognized record.
   */
  readIn(transaction: Tx, ref: SagaRef): Promise<FoundInstance>;
  /** Writes an instance. A `sentAtMs` of `commit` must be read back as the commit time, by the store's clock. */
  writeIn(transaction: Tx, instance: Instance): void;
  /** Reads an instance outside a transaction. Rejects with `UNREADABLE_SAGA` or `STORE_UNAVAILABLE`. */
  read(ref: SagaRef): Promise<FoundInstance>;
  /**
   * The number of shards, which are numbered from 0. Every process that writes or sweeps these instances must use the
   * same value.
   */
  shards: number;
  /** Returns one shard's unfinished instances that have been due for at least `graceMs`, most overdue first. */
  due(
    consumer: string,
    shard: number,
    graceMs: number,
    limit: number,
    after?: string,
  ): Promise<Page<DueInstance>>;
  /**
   * Lists instances, oldest first within each state. A page may have fewer than `limit` items and still have a next
   * page.
   */
  list(query: SagaQuery): Promise<Page<Instance>>;
}>;

export type SagaTimes = Readonly<{
  /** How long an ended instance is kept. It must outlive its participants' step records. */
  endedRetentionMs: number;
}>;

const DAY_MS = 86_400_000;

/**
 * While a step record exists, its participant replies from it without running the step. The instance must outlive the
 * record, or a reused ID would complete without any effect. The margin covers late commands and late TTL deletion.
 */
export const SAGA_TIMES: SagaTimes = { endedRetentionMs: STEP_RETENTION_MS + 10 * DAY_MS };
