/**
 * An in-memory outbox store for tests. It has the conflicts of a real store: a transaction with outdated reads reruns
 * with the same transaction object, reads must precede writes, and a write at an outdated version is rejected.
 */
import { type Clock, sleep, systemClock } from '../../core/clock.ts';
import { optionError, storeUnavailable, TransientError } from '../../core/errors.ts';
import { memoryRelayStore } from './relay.ts';
import {
  type Document,
  newMemoryRows,
  type MemoryRow,
  memoryTable,
  type Network,
  type Table,
} from './table.ts';
import type { CounterHead, OutboxStore } from '../outbox-store.ts';
import { acceptAnyValue, callable, checkOptions, clock as checkClock, integer } from '../../core/options.ts';
import { DEFAULT_SHARDS, shardCount } from '../../core/shards.ts';

/** A transaction of `memoryOutbox`. It stores values by ID instead of documents. */
export type MemoryOutboxTransaction = Readonly<{
  /** Returns the value, or undefined if there is none. Rejects if the transaction has already written. */
  get(id: string): Promise<unknown>;
  /** Stores the value at the commit. */
  set(id: string, value: unknown): void;
}>;

/** An in-memory outbox store with transactions, which a test can inspect. */
export type MemoryOutbox = OutboxStore<MemoryOutboxTransaction> &
  Readonly<{
    /**
     * Works like Firestore's `runTransaction`. Rejects with the error from `work`, `TRANSACTION_CONTENTION` or
     * `STORE_UNAVAILABLE`.
     */
    transact<Result>(work: (transaction: MemoryOutboxTransaction) => Promise<Result>): Promise<Result>;
    /** Returns the committed value for `id`. */
    peek(id: string): unknown;
    rows(): readonly MemoryRow[];
  }>;

export type MemoryOutboxOptions = Readonly<{
  /** Default: the system clock. */
  clock?: Clock;
  /** Intercepts store requests, so that a test can lose, delay or repeat them (default: no faults). */
  network?: Network;
  /** The maximum number of attempts per transaction (default 5, at least 1). */
  maxAttempts?: number;
  /** Returns the creation time for new rows (default: the store's clock). */
  stamp?: () => number;
  /** The storage, which several stores can share to simulate several processes (default: a new table). */
  table?: Table;
  /** The number of shards for pending rows (default 16, 1 to 256). */
  shards?: number;
}>;

type TransactionState = { reads: Map<string, number>; writes: Map<string, unknown> };

/** Firestore's client pauses for about as long before it tries a transaction again. */
const RETRY_BACKOFF_MS = 1_000;
/** The same limit as in Firestore, so that tests find oversized messages. */
const MAX_MESSAGE_BYTES = 1_040_000;
/** The project of topics that are named by ID. */
export const MEMORY_PROJECT = 'memory';

/**
 * Creates an in-memory store for `outbox` and `relay`, for tests. Throws ConfigError `INVALID_OPTION` for an invalid
 * option.
 *
 * @example
 * const store = memoryOutbox({ clock: virtualClock() });
 * const messages = relay(store, memoryPublisher());
 */
export function memoryOutbox(options: MemoryOutboxOptions = {}): MemoryOutbox {
  checkOptions<MemoryOutboxOptions>(options, {
    clock: checkClock,
    network: callable,
    maxAttempts: integer(1),
    stamp: callable,
    table: acceptAnyValue,
    shards: shardCount,
  });
  const { clock = systemClock(), network = (_request, send) => send(), maxAttempts = 5 } = options;
  const { stamp = () => clock.now(), table = memoryTable(), shards = DEFAULT_SHARDS } = options;
  const transactionStates = new WeakMap<MemoryOutboxTransaction, TransactionState>();

  const readInTransaction = (
    { reads, writes }: TransactionState,
    name: string,
  ): Promise<Document | undefined> => {
    if (writes.size > 0) throw new Error('A transaction must do all its reads before its first write.');
    return network('get', async () => {
      const storedDocument = table.get(name);
      reads.set(name, storedDocument?.version ?? 0);
      return storedDocument;
    });
  };
  const stateOf = (transaction: MemoryOutboxTransaction): TransactionState => {
    const transactionState = transactionStates.get(transaction);
    if (transactionState === undefined)
      throw optionError('transaction', transaction, "a transaction from this store's transact()");
    return transactionState;
  };
  /** Synchronous, so nothing can run between the checks and the writes. */
  const commit = ({ reads, writes }: TransactionState): boolean => {
    for (const [name, version] of reads) if ((table.get(name)?.version ?? 0) !== version) return false;
    for (const [name, value] of writes) table.put(name, value);
    return true;
  };

  return {
    ...memoryRelayStore(table, clock, network, shards),
    project: () => MEMORY_PROJECT,
    maxMessageBytes: MAX_MESSAGE_BYTES,
    peek: (id) => table.get(`own/${id}`)?.value,
    rows: () => table.rows(),
    async readSlot(transaction, firstRow, key) {
      const txState = stateOf(transaction);
      const row = (await readInTransaction(txState, `row/${firstRow}`))?.value as MemoryRow | undefined;
      const counterDocument =
        key === undefined ? undefined : await readInTransaction(txState, `counter/${key}`);
      return {
        ...(row !== undefined && {
          committed: { count: row.count, ...(row.row.place !== undefined && { place: row.row.place }) },
        }),
        ...(counterDocument !== undefined && { head: counterDocument.value as CounterHead }),
      };
    },
    async readCounters(transaction, keys) {
      const txState = stateOf(transaction);
      const documents = await Promise.all(keys.map((key) => readInTransaction(txState, `counter/${key}`)));
      return documents.map((document) => document?.value as CounterHead | undefined);
    },
    writeSlot(transaction, { rows, head, lease }) {
      const { writes } = stateOf(transaction);
      const nowMs = stamp();
      const writerLease = lease && { owner: lease.owner, untilMs: clock.now() + lease.leaseMs };
      for (const newRow of newMemoryRows(rows, nowMs, writerLease))
        writes.set(`row/${newRow.row.id}`, newRow);
      if (head === undefined) return;
      const { key, epoch, next, outboxed } = head;
      writes.set(`counter/${key}`, { epoch, next, outboxed });
    },
    async transact(work) {
      let txState: TransactionState = { reads: new Map(), writes: new Map() };
      const transaction: MemoryOutboxTransaction = {
        get: async (id) => structuredClone((await readInTransaction(txState, `own/${id}`))?.value),
        set: (id, value) => void txState.writes.set(`own/${id}`, value),
      };
      for (let attempt = 1; ; attempt += 1) {
        txState = { reads: new Map(), writes: new Map() };
        transactionStates.set(transaction, txState);
        let commitError: unknown = new TransientError(
          'TRANSACTION_CONTENTION',
          'The transaction conflicted with other writers on every attempt.',
        );
        const result = await work(transaction);
        try {
          const attemptState = txState;
          if (await network('commit', async () => commit(attemptState))) return result;
        } catch (error) {
          commitError =
            error instanceof TransientError ? error : storeUnavailable('The commit failed.', error);
        }
        if (attempt >= maxAttempts) throw commitError;
        await sleep(clock, RETRY_BACKOFF_MS);
      }
    },
  };
}
