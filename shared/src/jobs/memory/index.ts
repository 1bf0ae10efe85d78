/**
 * An in-memory job store for tests. It follows the same contract as the database stores, on an injectable clock.
 *
 * Transactions behave like READ COMMITTED: writes become visible at the commit, the last commit wins, and a writer
 * waits for a key that another transaction is writing.
 */
import { type Clock, systemClock } from '../../core/clock.ts';
import { acceptAnyValue, callable, checkOptions, clock as checkClock } from '../../core/options.ts';
import { newMemoryRows, type MemoryRow, type Network } from '../../outbox/memory/table.ts';
import type { Row } from '../../outbox/rows.ts';
import {
  cancel,
  chooseJobs,
  claim,
  claimedJob,
  jobOf,
  type JobRecord,
  promote,
  renew,
  rescue,
  settle,
} from '../decide.ts';
import { SAMPLE_INTERVAL_MS, SAMPLE_RETENTION_MS } from '../health.ts';
import { chooseWithinLimits } from '../limits.ts';
import {
  type HeldJob,
  type JobStore,
  LOG_RETENTION_MS,
  MAX_JOB_COUNT,
  type SettlementResult,
  type Settlement,
} from '../job-store.ts';
import {
  applyChange,
  removeWhere,
  expireKey,
  type JobTable,
  memoryJobTable,
  relaunchDead,
  vitalsOf,
} from './table.ts';
import { chooseAndRecordStarts } from './claims.ts';
import { memoryRecurrences } from './recurrences.ts';
import { type MemoryJobTransaction, memoryWrites, prepareCompletion, type StagedWrites } from './writes.ts';
import { isProgressUnchanged } from '../recurrence.ts';

export type { MemoryJobTransaction } from './writes.ts';

/** An in-memory job store for tests. */
export type MemoryJobs = JobStore<MemoryJobTransaction> &
  Readonly<{
    /** Runs `work` in a transaction. Its writes and jobs commit together, or are discarded if it throws. */
    transact<Result>(work: (tx: MemoryJobTransaction) => Promise<Result>): Promise<Result>;
    /** Returns the committed value that a transaction has set under this ID. */
    peek(id: string): unknown;
    /** Returns the messages that completed jobs have published, as outbox rows. */
    rows(): readonly MemoryRow[];
  }>;

export type MemoryJobsOptions = Readonly<{
  /** The store's clock (default: the system clock). */
  clock?: Clock;
  /** Intercepts every request, so that a test can drop, delay or repeat it (default: no faults). */
  network?: Network;
  /** The data, which several simulated processes can share (default: a new table). */
  table?: JobTable;
  /**
   * Returns when the store started, in milliseconds since the epoch (default: long ago). Expired leases are ignored for
   * the first minute.
   */
  startedMs?: () => number;
}>;

/** The store's rules. Mutation tests replace one at a time to show that it is needed. */
export type StoreRules = Readonly<{
  choose: typeof chooseJobs;
  chooseWithin: typeof chooseWithinLimits;
  claim: typeof claim;
  renew: typeof renew;
  settle: typeof settle;
  rescue: typeof rescue;
  promote: typeof promote;
  cancel: typeof cancel;
  mayDecide: typeof isProgressUnchanged;
}>;

export const STORE_RULES: StoreRules = {
  choose: chooseJobs,
  chooseWithin: chooseWithinLimits,
  claim,
  renew,
  settle,
  rescue,
  promote,
  cancel,
  mayDecide: isProgressUnchanged,
};

/** The grace period after a start, because workers could not renew leases while the store was down. */
const STARTUP_GRACE_MS = 60_000;

/**
 * Creates an in-memory job store for tests. Throws ConfigError for an invalid option.
 *
 * @example
 * const store = memoryJobs({ clock });
 * await store.transact((tx) => jobs(store).enqueue(tx, [{ role: 'ingest', kind: 'scene', payload: { scene: 42 } }]));
 */
export function memoryJobs(options: MemoryJobsOptions = {}): MemoryJobs {
  return memoryJobsWithRules(STORE_RULES, options);
}

export function memoryJobsWithRules(rules: StoreRules, options: MemoryJobsOptions = {}): MemoryJobs {
  checkOptions<MemoryJobsOptions>(options, {
    clock: checkClock,
    network: callable,
    table: acceptAnyValue,
    startedMs: callable,
  });
  const { clock = systemClock(), network = (_request, send) => send() } = options;
  const { table = memoryJobTable(), startedMs = () => -Infinity } = options;
  const { open, close, stagedIn, commit, write } = memoryWrites(table, clock, network);

  const applySettlement = ({ held, ending }: Settlement): SettlementResult => {
    const nowMs = clock.now();
    const record = table.jobs.get(Number(held.id));
    const change = record && rules.settle(record, held, ending, nowMs);
    return change === undefined
      ? findEarlierResult(held)
      : { kind: 'settled', state: applyChange(table, change, nowMs) };
  };
  /** Finds out what happened to a run that no longer owns its job. */
  const findEarlierResult = ({ id, token }: HeldJob): SettlementResult => {
    const loggedRun = table.log.find((row) => String(row.id) === id && String(row.token) === token);
    if (loggedRun !== undefined) return { kind: 'already', state: loggedRun.state };
    const record = table.jobs.get(Number(id));
    const isAlreadySettled =
      record?.owner !== undefined && String(record.token) === token && record.state !== 'running';
    return isAlreadySettled ? { kind: 'already', state: record.state } : { kind: 'stolen' };
  };

  const commitCompletion = (
    held: HeldJob,
    stagedWrites: StagedWrites,
    rows: readonly Row[],
  ): SettlementResult => {
    const nowMs = clock.now();
    const record = table.jobs.get(Number(held.id));
    const change = record && rules.settle(record, held, { kind: 'done' }, nowMs);
    if (change === undefined) return findEarlierResult(held);
    commit(stagedWrites);
    const state = applyChange(table, change, nowMs);
    for (const outboxRow of newMemoryRows(rows, nowMs, undefined))
      table.outbox.put(`row/${outboxRow.row.id}`, outboxRow);
    return { kind: 'settled', state };
  };

  const transact: MemoryJobs['transact'] = async (work) => {
    const tx = open();
    try {
      const result = await work(tx);
      const stagedWrites = stagedIn(tx);
      await network('commit', async () => commit(stagedWrites));
      return result;
    } finally {
      close(tx);
    }
  };

  return {
    ...memoryRecurrences(rules, table, clock, network),
    write,
    exchange: (owner, call, { renew: renewals, settle: settlements, claim: query }) =>
      network('exchange', async () => {
        const nowMs = clock.now();
        const chosenJobs = query === undefined ? [] : chooseAndRecordStarts(rules, table, query, nowMs);
        const renewalResults = renewals.map(({ leaseMs, ...held }) => {
          const record = table.jobs.get(Number(held.id));
          const next = record && rules.renew(record, held, leaseMs, nowMs);
          if (next === undefined) return { kind: 'lost' } as const;
          table.jobs.set(next.id, next);
          return { kind: 'renewed', cancelAsked: next.cancelAsked } as const;
        });
        const settleResults = settlements.map(applySettlement);
        const leases = new Map(query?.roles.map(({ role, leaseMs }) => [role, leaseMs]));
        const claimedJobs = chosenJobs.map((record) => {
          const next = rules.claim(record, { owner, call, leaseMs: leases.get(record.role) ?? 0 }, nowMs);
          table.jobs.set(next.id, next);
          return claimedJob(cloneRecord(next));
        });
        return { renewed: renewalResults, settled: settleResults, claimed: claimedJobs };
      }),
    adopt: (owner, call) =>
      network('adopt', async () => {
        const isClaimedByCall = (job: JobRecord): boolean =>
          job.state === 'running' && job.owner === owner && job.call === call;
        return [...table.jobs.values()].filter(isClaimedByCall).map(cloneRecord).map(claimedJob);
      }),
    begin: (held) =>
      network('begin', async () => {
        const tx = open();
        return {
          tx,
          async commit(completion) {
            try {
              const preparation = await prepareCompletion({ write }, tx, held, completion, clock.now());
              if (preparation.kind === 'refused') return preparation;
              const stagedWrites = stagedIn(tx);
              return await network('commit', async () =>
                commitCompletion(held, stagedWrites, preparation.rows),
              );
            } finally {
              close(tx);
            }
          },
          rollback: async () => close(tx),
        };
      }),
    rescue: (limit, { judgeLeases = true, onDead } = {}) =>
      network('rescue', async () => {
        const counts = { promoted: 0, rescued: 0, dead: 0, cancelled: 0 };
        const nowMs = clock.now();
        const mayRescue = judgeLeases && nowMs >= startedMs() + STARTUP_GRACE_MS;
        let remainingLimit = limit;
        for (const record of table.jobs.values()) {
          if (remainingLimit === 0) break;
          const promotedRecord = rules.promote(record, nowMs);
          const change = mayRescue ? rules.rescue(record, nowMs) : undefined;
          if (promotedRecord === undefined && change === undefined) continue;
          remainingLimit -= 1;
          if (promotedRecord !== undefined) table.jobs.set(promotedRecord.id, promotedRecord);
          if (promotedRecord !== undefined) counts.promoted += 1;
          if (change === undefined) continue;
          const state = applyChange(table, change, nowMs);
          if (state === 'dead') onDead?.(jobOf(change.record));
          counts[state === 'dead' ? 'dead' : state === 'cancelled' ? 'cancelled' : 'rescued'] += 1;
        }
        return { ...counts, more: remainingLimit === 0 };
      }),
    cancel: (id) =>
      network('cancel', async () => {
        const record = table.jobs.get(Number(id));
        if (record === undefined) return 'tooLate';
        const change = rules.cancel(record);
        applyChange(table, change, clock.now());
        return change.kind === 'ended' ? 'cancelled' : 'requested';
      }),
    dead: ({ role, limit, after }) =>
      network('dead', async () => {
        const deadJobs = [...table.dead.values()]
          .filter(({ record }) => role === undefined || record.role === role)
          .filter(({ record }) => after === undefined || record.id < Number(after))
          .toSorted((job, other) => other.record.id - job.record.id);
        const items = deadJobs.slice(0, limit).map(({ record, reason, diedMs }) => ({
          ...jobOf(cloneRecord(record)),
          reason,
          diedMs,
        }));
        const lastJob = items.at(-1);
        return { items, ...(deadJobs.length > limit && lastJob !== undefined && { next: lastJob.id }) };
      }),
    relaunch: (ids) =>
      network(
        'relaunch',
        async () => ids.filter((id) => relaunchDead(table, Number(id), clock.now())).length,
      ),
    discard: (ids) =>
      network('discard', async () => {
        const deadRecords = [...new Set(ids)].flatMap((id) => table.dead.get(Number(id)) ?? []);
        for (const { record } of deadRecords) {
          table.dead.delete(record.id);
          expireKey(table, record, clock.now());
        }
        return deadRecords.length;
      }),
    look: (role) =>
      network('look', async () => {
        const matchesRole = (job: JobRecord): boolean => role === undefined || job.role === role;
        const roleJobs = [...table.jobs.values()].filter(matchesRole);
        const countWhere = (predicate: (job: JobRecord) => boolean): number =>
          Math.min(MAX_JOB_COUNT, roleJobs.filter(predicate).length);
        const deadCount = [...table.dead.values()].filter(({ record }) => matchesRole(record)).length;
        return {
          ready: countWhere(({ state }) => state === 'ready'),
          waiting: countWhere(({ state }) => state === 'waiting'),
          running: countWhere(({ state }) => state === 'running'),
          suspects: countWhere(({ state, crashes }) => state === 'ready' && crashes > 0),
          dead: Math.min(MAX_JOB_COUNT, deadCount),
        };
      }),
    vitals: (windowMs) => network('vitals', async () => vitalsOf(table, clock.now(), windowMs)),
    tidy: () =>
      network('tidy', async () => {
        const nowMs = clock.now();
        const expiredKeys = [...table.keys].filter(([, { expiresMs = Infinity }]) => expiresMs <= nowMs);
        for (const [key] of expiredKeys) table.keys.delete(key);
        const logged = removeWhere(table.log, ({ finishedMs }) => finishedMs <= nowMs - LOG_RETENTION_MS);
        removeWhere(table.samples, ({ atMs }) => atMs <= nowMs - SAMPLE_RETENTION_MS);
        if (nowMs - (table.samples.at(-1)?.atMs ?? -Infinity) >= SAMPLE_INTERVAL_MS) {
          const { backlog } = vitalsOf(table, nowMs, SAMPLE_INTERVAL_MS);
          table.samples.push({ atMs: nowMs, backlog });
        }
        return { keys: expiredKeys.length, logged };
      }),
    wake: (role) =>
      network('wake', async () => {
        for (const listener of table.listeners) listener(role);
      }),
    listen(onWake, signal) {
      table.listeners.add(onWake);
      return new Promise((resolve) => {
        const stopListening = (): void => {
          table.listeners.delete(onWake);
          resolve();
        };
        if (signal.aborted) stopListening();
        else signal.addEventListener('abort', stopListening, { once: true });
      });
    },
    submit: (jobs) => transact((tx) => write(tx, jobs)),
    transact,
    peek: (id) => table.values.get(id),
    rows: () => table.outbox.rows(),
  };
}

/** Copies the payload, so that a caller cannot modify the stored job. */
const cloneRecord = (record: JobRecord): JobRecord => ({
  ...record,
  payload: structuredClone(record.payload),
});
