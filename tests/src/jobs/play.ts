/**
 * Runs one schedule against the job implementation or a mutant in virtual time, and returns the violated invariants.
 *
 * Three processes share one store, and each enqueues and runs jobs. A process can be paused. It can also crash at any
 * request or because of a job, and is then replaced. The store can go down and restart. The faults eventually stop, and
 * every job must then finish.
 */
import { type Clock, sleep } from '#shared/core/clock.ts';
import { storeUnavailable, TransientError } from '#shared/core/errors.ts';
import { silent } from '#shared/core/log.ts';
import { ack } from '#shared/core/outcome.ts';
import type { JobRecord } from '#shared/jobs/decide.ts';
import type { Job, NewJob } from '#shared/jobs/job.ts';
import {
  memoryJobsWithRules,
  type MemoryJobTransaction,
  STORE_RULES,
  type StoreRules,
} from '#shared/jobs/memory/index.ts';
import { memoryJobTable } from '#shared/jobs/memory/table.ts';
import { complete, type JobContext, type JobOutcome } from '#shared/jobs/outcome.ts';
import { WORKER_RULES, workerWithRules, type WorkerRules } from '#shared/jobs/worker.ts';
import { workerSettings } from '#shared/jobs/worker-options.ts';
import { virtualClock } from '#shared/testing/index.ts';
import { supervise } from '#shared/fixtures/supervisor.ts';
import { cycleFaults } from '#shared/testing/engine/faults.ts';
import { plannedDeaths } from '../engine/places.ts';
import { type Process, startProcess } from '#shared/testing/engine/process.ts';
import { mutateStore } from './mutate-store.ts';
import { interrupter } from './interruptions.ts';
import { type Invariant, type SeenRun, type Violation, violations } from './invariants.ts';
import {
  type Kind,
  KINDS,
  type PlannedJob,
  type Request,
  type Schedule,
  type Site,
  FAULTS_END_MS,
} from './schedule.ts';

/** The bugs to inject into the store or the worker. An empty object gives the real implementation. */
export type Way = Readonly<{
  store?: Partial<StoreRules>;
  worker?: Partial<WorkerRules>;
  /** Chooses whether the store uses the correct clock or the worker process's skewed clock. */
  storeClock?: (right: Clock, wrong: Clock) => Clock;
  /** Leases are never renewed. */
  renews?: false;
  /** The store expires leases right after a restart, without a grace period. */
  judgesAtOnce?: true;
  /** The store loses the claims of the last seconds before an outage. */
  forgets?: true;
  /** The store expires leases even if the worker asks for a grace period. */
  ignoresGrace?: true;
}>;

export const asBuilt: Way = {};

const SEATS = 3;
const LEASE_MS = 30_000;
const MAX_RUN_MS = 150_000;
/** The maximum virtual time of a schedule. It is long enough to run all attempts of all jobs one after another. */
const LIMIT_MS = FAULTS_END_MS + 36_000_000;
/** A fault can explain a lost lease if it began at most this long before the lease expired. */
const CAUSE_MS = 3 * LEASE_MS;
const FORGOTTEN_MS = 20_000;
/** A worker must keep its leases if it loses the replies to at most `MOST_LOST` of its last `RECENT` store calls. */
const RECENT = 20;
const MOST_LOST = 6;
const RETRY_MS = 10_000;
/** The most times that one job may start after the faults stop: twenty attempts plus a margin. */
const MOST_STARTS = 25;

type Payload = Readonly<{ workMs: number; number: number }>;

export async function play(
  way: Way,
  schedule: Schedule,
  died: (site: Site) => void = () => {},
): Promise<readonly Violation[]> {
  const clock = virtualClock();
  const table = memoryJobTable();
  const quietMs = clock.now() + FAULTS_END_MS + 60_000;
  const hasFaults = (): boolean => clock.monotonic() < FAULTS_END_MS;
  const due = plannedDeaths(schedule.deaths, died);
  const nextFault = cycleFaults(schedule.faults);
  const interruptions = interrupter(clock, schedule);
  const runs: SeenRun[] = [];
  const seen: Violation[] = [];
  const confirmed: Readonly<{ id: string; key: number | undefined }>[] = [];
  const say = (invariant: Invariant, text: string): void => void seen.push({ invariant, text });
  /** For each worker ID, the times of network faults that could make the worker lose a lease. */
  const disturbances = new Map<string, number[]>();
  const dead = new Set<string>();
  /** For each worker ID, the latest time at which a lost lease can still be attributed to a pause of that worker. */
  const pausedUntil = new Map<string, number>();
  const failedAt = new Map<string, number>();
  const cancelledMs = new Map<string, number>();
  const hits = new Map<string, number>();
  const claimedFrom = new Map<number, JobRecord>();
  const isDown = (): boolean => {
    const { outage } = schedule;
    const now = clock.monotonic();
    return outage !== undefined && now >= outage.at && now < outage.at + outage.milliseconds;
  };
  const startedMs = (): number => {
    const { outage } = schedule;
    if (outage === undefined || way.judgesAtOnce) return -Infinity;
    const endMs = outage.at + outage.milliseconds;
    return clock.monotonic() >= endMs ? clock.now() - clock.monotonic() + endMs : -Infinity;
  };

  const rules: StoreRules = { ...STORE_RULES, ...way.store };
  /** Wraps the store rules to observe their decisions. */
  const watched: StoreRules = {
    ...rules,
    claim(record, request, nowMs) {
      claimedFrom.set(record.id, record);
      return rules.claim(record, request, nowMs);
    },
    settle(record, held, ending, nowMs) {
      const change = rules.settle(record, held, ending, nowMs);
      if (change?.kind === 'kept' && ending.kind === 'failed')
        failedAt.set(held.id, clock.now() + ending.delayMs);
      return change;
    },
    cancel(record) {
      cancelledMs.set(String(record.id), clock.now());
      return rules.cancel(record);
    },
    rescue(record, nowMs) {
      const change = rules.rescue(record, nowMs);
      if (change !== undefined) checkCause(record);
      return change;
    },
  };
  const checkCause = ({ id, owner = '', call = 0, claimedMs }: JobRecord): void => {
    const now = clock.monotonic();
    const sinceMs = Math.max(claimedMs - (clock.now() - now) - CAUSE_MS, now - CAUSE_MS - LEASE_MS);
    const wasDisturbed = (disturbances.get(owner) ?? []).some((atMs) => atMs >= sinceMs);
    if (dead.has(owner) || now <= (pausedUntil.get(owner) ?? -Infinity) || wasDisturbed) return;
    say('a crash has a cause', `job ${id} of ${owner}, call ${call}, at ${Math.round(now)}`);
  };

  const worked = async (process: Process<Request>, job: Job, context: JobContext<MemoryJobTransaction>) => {
    const run: SeenRun = {
      id: job.id,
      token: context.signal.aborted ? '0' : context.fencingToken,
      attempt: job.attempt,
      atMs: clock.now(),
      isAborted: () => context.signal.aborted,
      isAlive: process.alive,
      isOver: false,
    };
    check(job, run);
    runs.push(run);
    inHand.get(process)?.set(job, run);
    try {
      return await outcomeOf(job, context, process);
    } finally {
      run.isOver = true;
      inHand.get(process)?.delete(job);
    }
  };
  const inHand = new Map<Process<Request>, Map<Job, SeenRun>>();

  const check = (job: Job, run: SeenRun): void => {
    const text = `job ${job.id}, attempt ${job.attempt}, at ${Math.round(clock.monotonic())}`;
    if (run.isAborted()) return say('a run starts under its lease', text);
    const others = runs.filter((one) => one.id === job.id && !one.isOver && one.isAlive());
    if (others.some((one) => !one.isAborted())) say('no two runs are live', text);
    const starts = runs.filter(({ id, atMs }) => id === job.id && atMs > quietMs).length;
    if (job.attempt > job.maxAttempts || job.crashes >= 3 || starts > MOST_STARTS)
      say('runs are bounded', text);
    if (run.atMs < (failedAt.get(job.id) ?? -Infinity)) say('a retry waits for its time', text);
    const { claimedMs = 0 } = table.jobs.get(Number(job.id)) ?? {};
    if (claimedMs > (cancelledMs.get(job.id) ?? Infinity)) say('a cancelled job does not start', text);
  };

  const outcomeOf = async (
    job: Job,
    context: JobContext<MemoryJobTransaction>,
    process: Process<Request>,
  ): Promise<JobOutcome> => {
    const { workMs, number } = job.payload as Payload;
    const kind = job.kind as Kind;
    if (kind === 'deaf') return new Promise(() => {});
    await sleep(process.clock, workMs);
    switch (kind) {
      case 'poison': {
        for (const [other, run] of inHand.get(process) ?? []) {
          if (other.id === job.id || other.kind === 'poison' || run.isAborted()) continue;
          const pair = `poison ${job.id}, innocent ${other.id}`;
          hits.set(pair, (hits.get(pair) ?? 0) + 1);
          if ((hits.get(pair) ?? 0) > 1) say('a poison hits an innocent once', pair);
        }
        process.crash();
        return new Promise(() => {});
      }
      case 'failing':
        if (job.attempt <= 2) throw new TransientError('BROKEN', 'it broke');
        return ack();
      case 'chain':
        return complete({
          enqueue: [{ role: 'r', kind: 'plain', payload: { workMs: 0, number } }],
        });
      case 'effect': {
        const tx = await context.transaction();
        const name = `effects of ${job.id}`;
        tx.set(name, Number((await tx.get(name)) ?? 0) + 1);
        return ack();
      }
      case 'plain':
        return ack();
    }
  };

  const seats = supervise(SEATS, (seat, replace) => {
    let owner = '';
    const note = (): void =>
      void disturbances.set(owner, [...(disturbances.get(owner) ?? []), clock.monotonic()]);
    /** Whether the reply to each call was lost. */
    const recent: boolean[] = [];
    const process = startProcess<Request>(clock, {
      faultOf() {
        if (isDown()) return { kind: 'refused' };
        const fault = hasFaults() ? nextFault() : undefined;
        recent.push(fault?.kind === 'reply lost');
        const isDeaf = recent.slice(-RECENT).filter(Boolean).length > MOST_LOST;
        if (isDeaf || (fault !== undefined && fault.kind !== 'reply lost')) note();
        return fault;
      },
      dies: (request, when) => hasFaults() && due.dies(`${when} ${request}`),
      lost: (_request, how) => storeUnavailable(how),
      died() {
        dead.add(owner);
        clock.after(1_000, replace);
      },
    });
    inHand.set(process, new Map());
    const wrong = schedule.skews[seat % schedule.skews.length] ?? 0;
    const skewed: Clock = { ...process.clock, now: () => clock.now() + wrong };
    const store = memoryJobsWithRules(watched, {
      clock: way.storeClock?.(clock, skewed) ?? clock,
      network: interruptions.wrap((request, send) => process.call(request as Request, send)),
      table,
      startedMs,
    });
    const seenStore = mutateStore(store, way);
    const handle = (job: Job, context: JobContext<MemoryJobTransaction>) => worked(process, job, context);
    const role = {
      lease: `${LEASE_MS}ms`,
      runTimeout: `${MAX_RUN_MS}ms`,
      retry: { min: `${RETRY_MS}ms`, max: '1m' },
      handle: Object.fromEntries(KINDS.map((kind) => [kind, handle])),
    } as const;
    const options = { clock: skewed, log: silent, random: () => 0.5, drainOnSigterm: false, concurrency: 3 };
    const settings = workerSettings({ r: role }, options);
    ({ owner } = workerWithRules({ ...WORKER_RULES, ...way.worker }, seenStore, settings));
    return {
      process,
      store,
      pause(milliseconds: number) {
        const untilMs = clock.monotonic() + milliseconds + CAUSE_MS;
        pausedUntil.set(owner, Math.max(untilMs, pausedUntil.get(owner) ?? 0));
        process.pause(milliseconds);
      },
    };
  });

  for (const { at, seat, milliseconds } of schedule.pauses) {
    clock.after(at, () => seats.at(seat).pause(milliseconds));
  }
  if (way.forgets && schedule.outage !== undefined) {
    clock.after(schedule.outage.at, () => {
      for (const [id, record] of table.jobs) {
        const before = claimedFrom.get(id);
        const isFresh = record.state === 'running' && record.claimedMs > clock.now() - FORGOTTEN_MS;
        if (isFresh && before !== undefined) table.jobs.set(id, before);
      }
    });
  }
  const enqueue = async (number: number, planned: PlannedJob): Promise<void> => {
    const { maxAttempts, cancelMs } = planned;
    const key = planned.key === 3 ? undefined : planned.key;
    const base = { role: 'r', maxAttempts } as const;
    // Jobs with the same key must have the same content.
    const job: NewJob =
      key === undefined
        ? { ...base, kind: planned.kind, payload: { workMs: planned.workMs, number } }
        : { ...base, kind: 'effect', payload: { workMs: key * 20_000, number: key }, key: `key ${key}` };
    for (let tries = 0; tries < 5; tries += 1) {
      const { store, process } = seats.at(planned.seat + tries);
      try {
        const [answer] = await store.transact((tx) => store.write(tx, [job]));
        if (answer === undefined || answer.kind === 'conflict') return;
        confirmed.push({ id: answer.id, key });
        if (cancelMs === undefined) return;
        await sleep(process.clock, cancelMs);
        await store.cancel(answer.id);
        return;
      } catch {
        // The enqueue may have committed. Without a key, a retry would create a second job.
        if (key === undefined) return;
        await sleep(clock, 1_000);
      }
    }
  };
  for (const [number, job] of schedule.jobs.entries()) clock.after(job.at, () => void enqueue(number, job));

  // Advances the clock one minute past the end of the faults, so that every delayed request has finished.
  await clock.advance(FAULTS_END_MS + 60_000);
  while (table.jobs.size > 0 && seen.length === 0 && clock.monotonic() < LIMIT_MS)
    await clock.advance(60_000);
  return violations(table, { runs, confirmed, violations: [...seen, ...interruptions.violations(table)] });
}
