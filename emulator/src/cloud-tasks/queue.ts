/**
 * An in-memory queue that orders tasks by schedule time, dispatches them within the rate limits and retries them. A
 * task is never dispatched early. It is removed only after a 2xx or its last attempt, or when it is deleted, purged or
 * expired.
 *
 * A lost response causes another attempt, so a target may receive a task twice. A process crash loses all tasks.
 */
import type { Clock } from '../time/clock.ts';
import { createAlarm } from './alarm.ts';
import { recordOutcome, startAttempt, type AttemptPorts } from './attempt.ts';
import { createHeap } from '../collections/heap.ts';
import { type LargeMap, largeMap } from '../collections/large-map.ts';
import { describeOutcome, isSuccess, retryAfterMs, type AttemptOutcome } from './outcome.ts';
import { queueToMessage, type QueueConfig } from './queue-config.ts';
import type { QueueStats } from './queue-stats.ts';
import type { RememberedNames } from './remembered-names.ts';
import { backoffMs, shouldGiveUp } from './retry.ts';
import { applyRoutingOverride } from './target.ts';
import { copyTask, expiryMsOf, expiredTasks, type AttemptRecord, type Task } from './task.ts';
import { createTokenBucket } from './token-bucket.ts';

export type QueuePorts = AttemptPorts & Readonly<{ clock: Clock; log: (line: string) => void }>;

export type Queue = Readonly<{
  /** The current settings. */
  readonly config: QueueConfig;
  /** Tasks by name, in the order of creation. */
  readonly tasks: Pick<LargeMap<string, Task>, 'get' | 'has' | 'size' | 'values'>;
  /** Iterates over the unexpired tasks without deleting the expired ones. */
  held(): Iterable<Task>;
  /** Returns the tasks as they are now, even if the iterator is read after further attempts. */
  snapshot(): IteratorObject<Task>;
  /** The names of recently removed tasks. */
  readonly remembered: RememberedNames;
  /** Adds a task without dispatching it until the next `pump`, so that the caller can return its initial state. */
  add(task: Task): void;
  remove(task: Task): void;
  purge(): void;
  setPaused(isPaused: boolean): void;
  /** Applies new settings, including to tasks that are already waiting. */
  reconfigure(config: QueueConfig): void;
  /** Dispatches the task immediately, ignoring its schedule time, the rate limits and a paused state. */
  run(task: Task): void;
  /** Dispatches all due tasks that the limits allow, and sets the timer for the next task. */
  pump(): void;
  toMessage(): object;
  past(): QueueHistory;
  stats(): QueueStats;
  close(): void;
}>;

/** The pause state and last purge time, for restoring a queue. */
export type QueueHistory = Readonly<{ paused?: boolean; purgedMs?: number | undefined }>;

export function createQueue(
  ports: QueuePorts,
  initialConfig: QueueConfig,
  recentNames: RememberedNames,
  history: QueueHistory = {},
): Queue {
  const { clock, log } = ports;
  const { maxDispatchesPerSecond, maxBurstSize } = initialConfig.rateLimits;
  const tasks = largeMap<string, Task>();
  const waitingTasks = createHeap<Task>();
  const tokenBucket = createTokenBucket(maxDispatchesPerSecond, maxBurstSize, clock.now());
  let config = initialConfig;
  const counts = { dispatched: 0, succeeded: 0, givenUp: 0 };
  let inFlightCount = 0;
  let isPaused = history.paused ?? false;
  let isClosed = false;
  let { purgedMs } = history;

  /**
   * For each task snapshot that is still being read, holds copies of the tasks that have changed since the snapshot was
   * taken. The references are weak, because a reader may abandon its iterator.
   */
  const snapshots = new Set<WeakRef<Map<Task, Task>>>();
  const preserveForSnapshots = (task: Task): void => {
    for (const snapshot of snapshots) {
      const taskCopies = snapshot.deref();
      if (taskCopies === undefined) snapshots.delete(snapshot);
      else if (!taskCopies.has(task)) taskCopies.set(task, copyTask(task));
    }
  };

  const alarm = createAlarm(clock, () => pump());

  // Caches the earliest expiry, because finding the first entry of a Map is slow after many deletions.
  let earliestExpiryMs = Number.POSITIVE_INFINITY;

  // Expired tasks are deleted whenever the queue is accessed. An expiry timer would make a paused queue look as if it
  // had pending work.
  const deleteExpiredTasks = (): void => {
    if (clock.now() < earliestExpiryMs) return;
    for (const task of expiredTasks(tasks.values(), clock.now())) giveUp(task, 'is 31 days old');
    const [oldestTask] = tasks.values();
    earliestExpiryMs = oldestTask === undefined ? Number.POSITIVE_INFINITY : expiryMsOf(oldestTask);
  };

  const pump = (): void => {
    deleteExpiredTasks();
    if (isClosed || isPaused) return alarm.set(undefined);
    for (;;) {
      const now = clock.now();
      const task = waitingTasks.first();
      if (task === undefined) return alarm.set(undefined);
      if (task.dueMs > now) return alarm.set(task.dueMs);
      // No timer is needed, because `pump` runs again when an attempt ends.
      if (inFlightCount >= config.rateLimits.maxConcurrentDispatches) return alarm.set(undefined);
      const waitMs = tokenBucket.take(now);
      if (waitMs > 0) return alarm.set(now + waitMs);
      waitingTasks.remove(task);
      dispatch(task, undefined);
    }
  };

  /** `forcedAtMs` is the time of the RunTask call, from which the retry's backoff is measured. */
  const dispatch = (task: Task, forcedAtMs: number | undefined): void => {
    inFlightCount += 1;
    counts.dispatched += 1;
    preserveForSnapshots(task);
    startAttempt(ports, task, config.name, clock.now(), (outcome, record) => {
      if (isClosed) return;
      inFlightCount -= 1;
      preserveForSnapshots(task);
      recordOutcome(task, record, outcome, clock.now());
      handleAttemptOutcome(task, outcome, record, forcedAtMs);
      pump();
    });
  };

  const handleAttemptOutcome = (
    task: Task,
    outcome: AttemptOutcome,
    record: AttemptRecord,
    forcedAtMs?: number,
  ): void => {
    // The task was deleted, purged or completed by another attempt (RunTask) in the meantime.
    if (tasks.get(task.name) !== task) return;
    if (isSuccess(outcome)) {
      counts.succeeded += 1;
      removeTask(task);
      return;
    }
    // Another attempt of this task is still in flight, and that attempt will schedule the retry.
    if (task.inFlight > 0) return;
    const now = clock.now();
    const failureText = `${describeOutcome(outcome)} at attempt ${task.dispatches}`;
    if (shouldGiveUp(config.retry, task.dispatches, now - (task.first?.dispatchMs ?? record.dispatchMs))) {
      giveUp(task, `failed for the last time: ${failureText}`);
      return;
    }
    const backoffEndMs = (forcedAtMs ?? now) + backoffMs(config.retry, task.dispatches);
    const retryAtMs = Math.max(backoffEndMs, retryAfterMs(task.target.kind, outcome, now) ?? 0);
    log(`task ${task.name}: ${failureText}, next in ${Math.max(retryAtMs - now, 0)} ms`);
    task.scheduleMicros = Math.floor(retryAtMs * 1000);
    task.dueMs = Math.min(Math.ceil(retryAtMs), expiryMsOf(task));
    waitingTasks.add(task);
  };

  const giveUp = (task: Task, reason: string): void => {
    counts.givenUp += 1;
    removeTask(task);
    log(`task ${task.name} ${reason}; it is deleted`);
  };

  const removeTask = (task: Task): void => {
    waitingTasks.remove(task);
    tasks.delete(task.name);
    recentNames.add(task.name);
  };

  return {
    get config() {
      return config;
    },
    get tasks() {
      deleteExpiredTasks();
      return tasks;
    },
    *held() {
      for (const task of tasks.values()) if (clock.now() < expiryMsOf(task)) yield task;
    },
    snapshot() {
      const [snapshotTasks, taskCopies] = [tasks.toArray(), new Map<Task, Task>()];
      const snapshot = new WeakRef(taskCopies);
      snapshots.add(snapshot);
      return (function* () {
        for (const task of snapshotTasks) yield taskCopies.get(task) ?? task;
        snapshots.delete(snapshot);
      })();
    },
    remembered: recentNames,
    add(task) {
      earliestExpiryMs = Math.min(earliestExpiryMs, expiryMsOf(task));
      tasks.set(task.name, task);
      waitingTasks.add(task);
    },
    remove(task) {
      removeTask(task);
      pump();
    },
    purge() {
      purgedMs = clock.now();
      waitingTasks.clear();
      for (const { name } of tasks.values()) recentNames.add(name);
      tasks.clear();
      pump();
    },
    setPaused(value) {
      isPaused = value;
      pump();
    },
    reconfigure(newConfig) {
      config = newConfig;
      const { maxDispatchesPerSecond: rate, maxBurstSize: burst } = config.rateLimits;
      tokenBucket.resize(rate, burst, clock.now());
      for (const task of tasks.values())
        task.target = applyRoutingOverride(task.target, config.routingOverride);
      pump();
    },
    run(task) {
      waitingTasks.remove(task);
      dispatch(task, clock.now());
    },
    pump,
    past: () => ({ paused: isPaused, purgedMs }),
    toMessage: () => queueToMessage(config, isPaused, purgedMs),
    stats: () => ({
      pending: tasks.size(),
      inFlight: inFlightCount,
      ...counts,
      nextDueMs: alarm.atMs,
    }),
    close() {
      isClosed = true;
      alarm.set(undefined);
    },
  };
}
