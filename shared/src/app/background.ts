/** Work that no delivery triggers: periodic sweeps, and retries of a stream's failed message. */
import { setMaxListeners } from 'node:events';
import { onAbort } from '../async/on-abort.ts';
import { contextFor } from '../core/context.ts';
import { codeOf, textOf } from '../core/errors.ts';
import type { SweepContext } from '../core/handler.ts';
import type { Log } from '../core/log.ts';
import { untraced } from '../telemetry/spans.ts';
import { reportStall, STALLED_AFTER_FAILURES } from '../core/stall.ts';
import type { AppClock } from './time.ts';

const SWEEP_INTERVAL_MS = 60_000;

export type Task = Readonly<{
  /** Unique among the tasks of one consumer. */
  name: string;
  consumer: string;
  /** Default: the sweep interval. */
  timeoutMs?: number;
  run(context: SweepContext): Promise<unknown>;
}>;

export class Background {
  readonly #clock: AppClock;
  readonly #log: Log;
  readonly #repeatingTaskKeys = new Set<string>();
  readonly #runningTasks = new Map<Promise<void>, Task>();
  /** How many times in a row each repeating task has failed. */
  readonly #failureCounts = new WeakMap<Task, number>();
  readonly #scheduleController = new AbortController();
  readonly #runController = new AbortController();

  constructor(clock: AppClock, log: Log) {
    this.#clock = clock;
    this.#log = log;
    setMaxListeners(0, this.#scheduleController.signal);
  }

  /** Runs the task now and then every minute. A task that is already repeating is ignored. */
  repeat(task: Task): void {
    const key = JSON.stringify([task.consumer, task.name]);
    if (this.#repeatingTaskKeys.has(key)) return;
    this.#repeatingTaskKeys.add(key);
    const { signal } = this.#scheduleController;
    const repeatUntilPaused = async (): Promise<void> => {
      while (!signal.aborted) {
        const startedMs = await untraced(() => this.#runTask(task));
        await this.#clock.sleepUntil(startedMs + SWEEP_INTERVAL_MS, signal);
      }
    };
    this.#track(task, repeatUntilPaused());
  }

  /** Runs the task once. It is lost if the process ends first, so a sweep must cover the same work. */
  runAt(atMs: number, task: Task): void {
    const { signal } = this.#scheduleController;
    const waitAndRun = async (): Promise<void> => {
      await this.#clock.sleepUntil(atMs, signal);
      if (!signal.aborted) await untraced(() => this.#runTask(task));
    };
    this.#track(task, waitAndRun());
  }

  /** Starts no more tasks. Running tasks continue. */
  pause(): void {
    this.#scheduleController.abort();
  }

  /** After `pause`, resolves when the consumer's running tasks have ended. */
  async finished(consumer: string): Promise<void> {
    await Promise.all(
      [...this.#runningTasks].flatMap(([work, task]) => (task.consumer === consumer ? [work] : [])),
    );
  }

  /** Aborts the running tasks and waits for them. */
  async stop(): Promise<void> {
    this.pause();
    this.#runController.abort();
    await Promise.all(this.#runningTasks.keys());
  }

  #track(task: Task, work: Promise<void>): void {
    const trackedWork = work.finally(() => this.#runningTasks.delete(trackedWork));
    this.#runningTasks.set(trackedWork, task);
  }

  /** Returns the wall time at which the run started. Never rejects. */
  async #runTask(task: Task): Promise<number> {
    const { name, consumer, timeoutMs = SWEEP_INTERVAL_MS } = task;
    const [clock, log] = [this.#clock, this.#log];
    const abortController = new AbortController();
    const cancelTimeout = clock.after(timeoutMs, () => abortController.abort());
    const removeListener = onAbort(this.#runController.signal, () => abortController.abort());
    const { signal } = abortController;
    let startedMs = clock.now();
    try {
      await clock.sync();
      startedMs = clock.now();
      await task.run(contextFor(clock, { consumer, log, signal, deadline: clock.monotonic() + timeoutMs }));
      this.#failureCounts.delete(task);
    } catch (error) {
      const fields = { consumer, code: codeOf(error), error: textOf(error) };
      const failures = (this.#failureCounts.get(task) ?? 0) + 1;
      this.#failureCounts.set(task, failures);
      const text = `The ${name} failed. The next sweep retries.`;
      if (!this.#runController.signal.aborted) {
        if (failures < STALLED_AFTER_FAILURES) log.warn(text, fields);
        else reportStall(log, 'sweep', text, { ...fields, failures });
      }
    }
    cancelTimeout();
    removeListener();
    return startedMs;
  }
}
