/**
 * The upkeep that every worker does for the whole queue: it makes due jobs ready, handles expired leases, creates recurring
 * jobs and deletes expired records. Any number of processes can do this at once.
 *
 * It also warns if this process's event loop was blocked for long enough to put leases at risk.
 */
import { sleep } from '../core/clock.ts';
import { codeOf, textOf } from '../core/errors.ts';
import { reportStall, STALLED_AFTER_MS } from '../core/stall.ts';
import { isStall, evaluateHealth, thresholdsOf } from './health.ts';
import type { JobStore } from './job-store.ts';
import { measureRescued, measureVitals } from './job-metrics.ts';
import type { OutageTracker } from './outage.ts';
import { RECURRENCE_RULES } from './recurrence.ts';
import { recurringJobs } from './recurring.ts';
import { reportCrashed } from './report.ts';
import { callStore, MIN_CALL_TIMEOUT_MS } from './store-calls.ts';
import { addJitter } from './store-request-pacer.ts';
import type { WorkerSettings } from './worker-options.ts';

export type MaintenancePorts = Readonly<{
  /** After this, no new pass starts. */
  stop: AbortSignal;

  outages: OutageTracker;
  shortestLeaseMs: number;
  /** Whether the worker holds jobs that it has not been able to renew or settle. */
  mustSettleFirst(): boolean;
  onJobsReady(): void;
  runningKinds(): readonly string[];
}>;

const CLEANUP_INTERVAL_MS = 60_000;
const RESCUE_BATCH_SIZE = 500;
/** A store limits the records that one call deletes, so a call that deletes this many may have left more. */
const REPEAT_CLEANUP_THRESHOLD = 1_000;

/** Resolves after `stop` is aborted and the open passes have ended. Never rejects. */
export async function runMaintenance<Tx>(
  store: JobStore<Tx>,
  settings: WorkerSettings<Tx>,
  ports: MaintenancePorts,
): Promise<void> {
  const { clock, log, random, pollMs } = settings;
  const { stop, outages } = ports;
  const withTimeout = <Value>(call: () => Promise<Value>, limitMs = MIN_CALL_TIMEOUT_MS): Promise<Value> =>
    callStore(clock, limitMs, call);
  const recurringScheduler = recurringJobs(
    RECURRENCE_RULES,
    {
      recurrences: (ids) => withTimeout(() => store.recurrences(ids)),
      recur: (recurRequest) => withTimeout(() => store.recur(recurRequest)),
    },
    settings.recurring,
    { clock, log },
  );
  let nextCleanupMs = clock.monotonic() + CLEANUP_INTERVAL_MS * random();
  let nextStallCheckMs = clock.monotonic() + STALLED_AFTER_MS;

  const rescueBatch = async (): Promise<boolean> => {
    const sentMs = clock.monotonic();
    let reportedDeadCount = 0;
    try {
      const rescueCounts = await withTimeout(() =>
        store.rescue(RESCUE_BATCH_SIZE, {
          judgeLeases: outages.mayJudgeLeases(),
          onDead(job) {
            reportedDeadCount += 1;
            reportCrashed(log, job);
          },
        }),
      );
      outages.recordResponse();
      // A custom store may only count its dead jobs.
      for (; reportedDeadCount < rescueCounts.dead; reportedDeadCount += 1) reportCrashed(log);
      measureRescued(rescueCounts);
      if (rescueCounts.promoted + rescueCounts.rescued > 0) ports.onJobsReady();
      return rescueCounts.more;
    } catch (error) {
      outages.recordFailure(sentMs);
      throw error;
    }
  };

  const rescueJobs = async (): Promise<void> => {
    while (!stop.aborted && !ports.mustSettleFirst()) if (!(await rescueBatch())) return;
  };

  const deleteExpired = async (): Promise<void> => {
    if (clock.monotonic() < nextCleanupMs) return;
    nextCleanupMs = clock.monotonic() + CLEANUP_INTERVAL_MS;
    const { keys, logged } = await withTimeout(() => store.tidy(), CLEANUP_INTERVAL_MS);
    if (keys + logged >= REPEAT_CLEANUP_THRESHOLD) nextCleanupMs = clock.monotonic();
    await withTimeout(() => measureVitals(store));
  };

  /** Covers every role that the account can see, so it also reports a role that has no worker. */
  const reportStalls = async (): Promise<void> => {
    if (clock.monotonic() < nextStallCheckMs) return;
    nextStallCheckMs = clock.monotonic() + STALLED_AFTER_MS;
    const thresholds = thresholdsOf({});
    const vitals = await withTimeout(() => store.vitals(thresholds.backlogForMs));
    // A short outage makes jobs fail too, and needs no operator.
    for (const { code, text } of evaluateHealth(vitals, thresholds).problems.filter(isStall))
      if (code !== 'FAILING' || (vitals.stalled ?? 0) > 0) reportStall(log, 'job', text, { code });
  };

  const enqueueRecurringJobs = async (): Promise<void> => {
    const roles = await recurringScheduler.pass();
    if (roles.size > 0) ports.onJobsReady();
    // Only a hint: other workers also poll.
    for (const role of roles) void store.wake(role).catch(() => {});
  };

  /** The tasks run independently, so that a hung call delays only its own task. */
  const runningPasses = new Map<() => Promise<void>, Promise<void>>();
  const startUnlessRunning = (task: () => Promise<void>): void => {
    if (runningPasses.has(task)) return;
    const pass = task().catch((error: unknown) => {
      const fields = { event: 'job_rescue_failed', code: codeOf(error), error: textOf(error) };
      log.warn('A job maintenance pass failed and will be retried.', fields);
    });
    runningPasses.set(
      task,
      pass.finally(() => runningPasses.delete(task)),
    );
  };

  while (!stop.aborted) {
    const waitMs = addJitter(Math.min(1_000, pollMs), random());
    const wakeAtMs = clock.monotonic() + waitMs;
    await sleep(clock, waitMs, stop);
    if (stop.aborted) break;
    const blockedMs = clock.monotonic() - wakeAtMs;
    if (blockedMs > ports.shortestLeaseMs / 3) {
      log.warn('The event loop was blocked, so job leases could not be renewed.', {
        event: 'event_loop_blocked',
        milliseconds: Math.round(blockedMs),
        kinds: [...new Set(ports.runningKinds())].join(' '),
      });
    }
    for (const task of [rescueJobs, deleteExpired, reportStalls, enqueueRecurringJobs])
      startUnlessRunning(task);
  }
  await Promise.all(runningPasses.values());
}
