/**
 * The lifecycle of a job worker: running, draining, aborting, stopped. `exchange.ts` claims, renews and settles its jobs.
 *
 * Jobs run at least once: if a process dies, its jobs run again after their leases end. Writes that a handler makes through
 * `transaction` are committed once.
 */
import { randomUUID } from 'node:crypto';
import { sleep } from '../core/clock.ts';
import { port } from '../core/options.ts';
import { drainOnSigterm } from '../async/drain-on-sigterm.ts';
import { untraced } from '../telemetry/spans.ts';
import { JobExchange, type WorkerRules } from './exchange.ts';
import type { JobStore } from './job-store.ts';
import { runMaintenance } from './maintenance.ts';
import { OutageTracker } from './outage.ts';
import { cancellableClock } from './store-calls.ts';
import { StoreRequestPacer } from './store-request-pacer.ts';
import {
  type RoleOptions,
  type WorkerOptions,
  type WorkerSettings,
  workerSettings,
} from './worker-options.ts';

export type { WorkerRules } from './exchange.ts';

/** A worker that claims and runs jobs until it is stopped. */
export type Worker = Readonly<{
  /** The owner of this worker's leases. Random for each start. */
  owner: string;
  /** The number of jobs in flight. */
  running(): number;
  /**
   * Stops claiming and waits for running jobs. After `closeTimeout` it aborts them and releases their jobs. Resolves within
   * `closeTimeout` plus 7 s, even if the store does not respond. Never rejects. A second call returns the same promise.
   */
  stop(): Promise<void>;
}>;

export const WORKER_RULES: WorkerRules = {
  leaseFrom: (sent) => sent,
  mayStart: (leftMs, leaseMs) => leftMs >= leaseMs / 3,
  asksForSuspect: (runningSuspects) => runningSuspects === 0,
  adopts: true,
};

/** After `closeTimeout`: the time for handlers to react to the abort, and for their jobs to be released. */
const ABORT_GRACE_MS = 7_000;
/** After `stop`: how long a worker without jobs keeps asking about a claim with an unknown outcome. */
const UNKNOWN_CLAIM_RECOVERY_MS = 1_000;
/** How long a stopped worker waits for its last maintenance calls and its listener. */
const BACKGROUND_WAIT_MS = 5_000;
/** The longest that the loop sleeps before it checks its deadlines again. */
const MAX_SLEEP_MS = 1_000;

/** Times are on the monotonic clock. */
type WorkerState = Readonly<
  | { name: 'running' }
  /** Claims nothing. Runs may finish until `untilMs`. */
  | { name: 'draining'; stopAskedMs: number; untilMs: number }
  /** The runs are aborted. Their jobs may be released until `untilMs`. */
  | { name: 'aborting'; stopAskedMs: number; untilMs: number }
  | { name: 'stopped' }
>;

/**
 * Starts a worker that claims and runs the jobs of the given roles. Throws ConfigError for an invalid option.
 *
 * @example
 * const running = worker(jobStore, {
 *   ingest: { runTimeout: '45m', handle: { scene: async (job, { signal }) => ack() } },
 * }, { concurrency: 4 });
 * await running.stop();
 */
export function worker<Tx>(
  store: JobStore<Tx>,
  roles: Readonly<Record<string, RoleOptions<Tx>>>,
  options: WorkerOptions = {},
): Worker {
  port(
    ['exchange', 'adopt', 'begin', 'rescue', 'recurrences', 'recur', 'tidy', 'vitals'],
    'a job store, for example postgresJobs(pool)',
  )('store', store);
  return workerWithRules(WORKER_RULES, store, workerSettings(roles, options));
}

export function workerWithRules<Tx>(
  rules: WorkerRules,
  store: JobStore<Tx>,
  settings: WorkerSettings<Tx>,
): Worker {
  const lifecycle = untraced(() => new WorkerLifecycle(rules, store, settings));
  return { owner: lifecycle.owner, running: () => lifecycle.countRuns(), stop: () => lifecycle.stop() };
}

class WorkerLifecycle<Tx> {
  readonly owner = randomUUID();
  readonly #settings: WorkerSettings<Tx>;
  readonly #requestPacer: StoreRequestPacer;
  readonly #exchange: JobExchange<Tx>;
  /** Ends maintenance, the listener and the reserved connection. */
  readonly #stopController = new AbortController();
  /** Has the timers of store calls and maintenance, which are cancelled when the worker has stopped. */
  readonly #callClock: ReturnType<typeof cancellableClock>;
  readonly #loopFinished: Promise<void>;
  #state: WorkerState = { name: 'running' };
  #wakeLoop = (): void => {};

  constructor(rules: WorkerRules, store: JobStore<Tx>, settings: WorkerSettings<Tx>) {
    const { log, random, roles } = settings;
    const clock = cancellableClock(settings.clock);
    const shortestLeaseMs = Math.min(...[...roles.values()].map(({ leaseMs }) => leaseMs));
    const outages = new OutageTracker(clock, shortestLeaseMs);
    const stop = this.#stopController.signal;
    const wakeLoop = (): void => this.#wakeLoop();
    const isStopping = (): boolean => this.#state.name !== 'running';
    const requestPacer = new StoreRequestPacer({ clock, log, random, outages, shortestLeaseMs, wakeLoop });
    const exchange = new JobExchange({
      rules,
      store,
      settings,
      link: requestPacer,
      owner: this.owner,
      isStopping,
      wakeLoop,
    });
    this.#settings = settings;
    this.#callClock = clock;
    this.#requestPacer = requestPacer;
    this.#exchange = exchange;

    const maintenanceTask = runMaintenance(
      store,
      { ...settings, clock },
      {
        stop,
        outages,
        shortestLeaseMs,
        mustSettleFirst: () => requestPacer.isFailing() && exchange.holdsJobs(),
        onJobsReady: () => exchange.requestClaim(),
        runningKinds: () => [...exchange.runs].map(({ job }) => job.kind),
      },
    );
    const listenerTask = store.listen?.((role) => {
      if (role === undefined || roles.has(role)) exchange.requestClaim();
    }, stop);
    store.reserve?.(stop);
    this.#loopFinished = this.#runLoop(Promise.allSettled([maintenanceTask, listenerTask]));
  }

  countRuns(): number {
    return this.#exchange.runs.size;
  }

  stop(): Promise<void> {
    if (this.#state.name === 'running') {
      const { clock, graceMs } = this.#settings;
      const nowMs = clock.monotonic();
      this.#state = { name: 'draining', stopAskedMs: nowMs, untilMs: nowMs + graceMs };
      this.#requestPacer.resetBackoff();
      this.#wakeLoop();
    }
    return this.#loopFinished;
  }

  readonly #abortRuns = (): void => {
    if (this.#state.name !== 'draining') return;
    const untilMs = this.#settings.clock.monotonic() + ABORT_GRACE_MS;
    this.#state = { name: 'aborting', stopAskedMs: this.#state.stopAskedMs, untilMs };
    for (const run of this.#exchange.runs) run.abort('STOPPING');
    this.#wakeLoop();
  };

  async #runLoop(backgroundTasks: Promise<unknown>): Promise<void> {
    const { clock } = this.#settings;
    const removeSigtermHandler = this.#settings.drainOnSigterm
      ? drainOnSigterm(() => this.stop(), this.#abortRuns)
      : undefined;
    while (!this.#isFinished()) {
      if (this.#state.name === 'draining' && clock.monotonic() >= this.#state.untilMs) this.#abortRuns();
      if (clock.monotonic() >= this.#sendAtMs()) this.#exchange.sendDue();
      await this.#sleepUntil(
        Math.min(this.#sendAtMs(), this.#stateEndsAtMs(), clock.monotonic() + MAX_SLEEP_MS),
      );
    }
    const leftMs =
      this.#stateEndsAtMs() - clock.monotonic() + (this.#state.name === 'draining' ? ABORT_GRACE_MS : 0);
    this.#state = { name: 'stopped' };
    this.#stopController.abort();
    removeSigtermHandler?.();
    await Promise.race([backgroundTasks, sleep(this.#callClock, Math.min(leftMs, BACKGROUND_WAIT_MS))]);
    this.#callClock.cancelAll();
  }

  #sendAtMs(): number {
    return this.#requestPacer.isWaiting()
      ? Infinity
      : Math.max(this.#requestPacer.readyAtMs(), this.#exchange.dueAtMs());
  }

  #stateEndsAtMs(): number {
    return 'untilMs' in this.#state ? this.#state.untilMs : Infinity;
  }

  #isFinished(): boolean {
    const state = this.#state;
    if (state.name === 'running' || state.name === 'stopped') return state.name === 'stopped';
    const nowMs = this.#settings.clock.monotonic();
    if (state.name === 'aborting' && nowMs >= state.untilMs) return true;
    if (this.#exchange.holdsJobs() || this.#requestPacer.isWaiting()) return false;
    const mayHaveClaimed = this.#exchange.hasUnknownClaims() || this.#requestPacer.hasOpenRequests();
    return !mayHaveClaimed || nowMs >= state.stopAskedMs + UNKNOWN_CLAIM_RECOVERY_MS;
  }

  #sleepUntil(untilMs: number): Promise<void> {
    const { clock } = this.#settings;
    return new Promise((resolve) => {
      const cancel = clock.after(untilMs - clock.monotonic(), resolve);
      this.#wakeLoop = () => {
        cancel();
        resolve();
      };
    });
  }
}
