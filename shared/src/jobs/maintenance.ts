/**
 * The upkeep that every worker does for the whole queue: it makes due jobs ready, handles expired leases, creates recurring
 * jobs and deletes expired records. Any number of processes can do this at once.
 *
 * It also warns if this process's event loop was blocked for long enough to put leases at risk.
 */
import { sleep } from '../core/clock.ts';
import { codeOf, textOf } from '../core/errors.ts';
import { reportStall, STALLED_AFTER_MS } from '../core/stall.ts';
import { isStall, judge, thresholdsOf } from './health.ts';
import type { JobStore } from './job-store.ts';
import { measureRescued, measureVitals } from './measures.ts';
import type { OutageTracker } from './outage.ts';
import { RECURRENCE_RULES } from './recurrence.ts';
import { recurringJobs } from './recurring.ts';
import { reportCrashed } from './report.ts';
import { callStore, MIN_CALL_LIMIT_MS } from './store-calls.ts';
import { addJitter } from './store-link.ts';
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

const TIDY_EVERY_MS = 60_000;
const BATCH = 500;
/** A store limits the records that one call deletes, so a call that deletes this many may have left more. */
const LARGE_CLEANUP = 1_000;

/** Resolves after `stop` is aborted and the open passes have ended. Never rejects. */
export async function maintenance<Tx>(
  store: JobStore<Tx>,
  settings: WorkerSettings<Tx>,
  ports: MaintenancePorts,
): Promise<void> {
  const { clock, log, random, pollMs } = settings;
  const { stop, outages } = ports;
  const bounded = <Value>(call: () => Promise<Value>, limitMs = MIN_CALL_LIMIT_MS): Promise<Value> =>
    callStore(clock, limitMs, call);
  const recurring = recurringJobs(
    RECURRENCE_RULES,
    {
      recurrences: (ids) => bounded(() => store.recurrences(ids)),
      recur: (span) => bounded(() => store.recur(span)),
    },
    settings.recurring,
    { clock, log },
  );
  let tidyAtMs = clock.monotonic() + TIDY_EVERY_MS * random();
  let watchAtMs = clock.monotonic() + STALLED_AFTER_MS;

  const rescueBatch = async (): Promise<boolean> => {
    const sentMs = clock.monotonic();
    let reported = 0;
    try {
      const changed = await bounded(() =>
        store.rescue(BATCH, {
          judgeLeases: outages.mayJudgeLeases(),
          onDead(job) {
            reported += 1;
            reportCrashed(log, job);
          },
        }),
      );
      outages.recordResponse();
      // A custom store may only count its dead jobs.
      for (; reported < changed.dead; reported += 1) reportCrashed(log);
      measureRescued(changed);
      if (changed.promoted + changed.rescued > 0) ports.onJobsReady();
      return changed.more;
    } catch (error) {
      outages.recordFailure(sentMs);
      throw error;
    }
  };

  const rescue = async (): Promise<void> => {
    while (!stop.aborted && !ports.mustSettleFirst()) if (!(await rescueBatch())) return;
  };

  const tidy = async (): Promise<void> => {
    if (clock.monotonic() < tidyAtMs) return;
    tidyAtMs = clock.monotonic() + TIDY_EVERY_MS;
    const { keys, logged } = await bounded(() => store.tidy(), TIDY_EVERY_MS);
    if (keys + logged >= LARGE_CLEANUP) tidyAtMs = clock.monotonic();
    await bounded(() => measureVitals(store));
  };

  /** Covers every role that the account can see, so it also reports a role that has no worker. */
  const reportStalls = async (): Promise<void> => {
    if (clock.monotonic() < watchAtMs) return;
    watchAtMs = clock.monotonic() + STALLED_AFTER_MS;
    const thresholds = thresholdsOf({});
    const { problems } = judge(await bounded(() => store.vitals(thresholds.backlogForMs)), thresholds);
    for (const { code, text } of problems.filter(isStall)) reportStall(log, 'job', text, { code });
  };

  const createRecurring = async (): Promise<void> => {
    const roles = await recurring.pass();
    if (roles.size > 0) ports.onJobsReady();
    // Only a hint: other workers also poll.
    for (const role of roles) void store.wake(role).catch(() => {});
  };

  /** The tasks run independently, so that a hung call delays only its own task. */
  const open = new Map<() => Promise<void>, Promise<void>>();
  const startUnlessOpen = (task: () => Promise<void>): void => {
    if (open.has(task)) return;
    const pass = task().catch((error: unknown) => {
      const fields = { event: 'job_rescue_failed', code: codeOf(error), error: textOf(error) };
      log.warn('A job maintenance pass failed and will be retried.', fields);
    });
    open.set(
      task,
      pass.finally(() => open.delete(task)),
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
    for (const task of [rescue, tidy, reportStalls, createRecurring]) startUnlessOpen(task);
  }
  await Promise.all(open.values());
}
