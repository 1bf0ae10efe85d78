/** An in-memory task queue for tests. It remembers task names and dispatches on the given clock. */
import { type Clock, systemClock } from '../core/clock.ts';
import { PermanentError, TransientError } from '../core/errors.ts';
import type { Task, TaskQueue } from './task-queue.ts';
import { checkOptions, clock as checkClock } from '../core/options.ts';

type Dispatch = (task: Task, retryCount: number) => Promise<Readonly<{ status: number }>>;

/** A task queue in memory, whose calls a test can count and fail. */
export type MemoryTasks = TaskQueue &
  Readonly<{
    /** Every stored task, in creation order. */
    created: readonly Task[];
    /** Counts the tasks that have not succeeded yet. */
    pending(): number;
    /** Counts the calls to `create`, including failed calls. */
    calls(): number;
    /** Makes the nth call to `create` fail, counting from 1. With `reply lost`, the task is still stored. */
    failOn(call: number, failureKind: 'refused' | 'reply lost'): void;
    /** Starts dispatching due tasks. A task whose status is not 2xx is retried after `backoffMs`. */
    dispatchTo(dispatch: Dispatch, backoffMs?: number): void;
  }>;

/** 30 days (https://cloud.google.com/tasks/docs/quotas). */
const MAX_SCHEDULE_AHEAD_MS = 720 * 3_600_000;

/**
 * Creates an in-memory task queue for tests. Throws ConfigError for an invalid option.
 *
 * @example
 * const queue = memoryTasks({ clock: virtualClock() });
 */
export function memoryTasks(options: Readonly<{ clock?: Clock }> = {}): MemoryTasks {
  checkOptions<{ clock: Clock }>(options, { clock: checkClock });
  const { clock = systemClock() } = options;
  const createdTasks: Task[] = [];
  const taskNames = new Set<string>();
  const pendingTasks = new Set<Task>();
  const faultsByCall = new Map<number, 'refused' | 'reply lost'>();
  let callCount = 0;
  let dispatchTarget: Readonly<{ dispatch: Dispatch; backoffMs: number }> | undefined;

  const scheduleDispatch = (task: Task, delayMs: number, retryCount: number): void => {
    clock.after(delayMs, () => {
      // A dispatch that throws is retried, like a broken connection.
      void dispatchTask(task, retryCount).catch(() =>
        scheduleDispatch(task, dispatchTarget?.backoffMs ?? 0, retryCount + 1),
      );
    });
  };
  const dispatchTask = async (task: Task, retryCount: number): Promise<void> => {
    if (dispatchTarget === undefined) return;
    const { status } = await dispatchTarget.dispatch(task, retryCount);
    if (status >= 200 && status <= 299) pendingTasks.delete(task);
    else scheduleDispatch(task, dispatchTarget.backoffMs, retryCount + 1);
  };
  const storeTask = (task: Task): 'created' | 'exists' => {
    if (taskNames.has(task.name)) return 'exists';
    if (task.scheduleTimeMs > clock.now() + MAX_SCHEDULE_AHEAD_MS) {
      throw new PermanentError('TASK_REFUSED', 'The schedule time is more than 30 days ahead.');
    }
    taskNames.add(task.name);
    createdTasks.push(task);
    pendingTasks.add(task);
    if (dispatchTarget !== undefined) scheduleDispatch(task, task.scheduleTimeMs - clock.now(), 0);
    return 'created';
  };

  return {
    overheadBytes: 0,
    created: createdTasks,
    pending: () => pendingTasks.size,
    calls: () => callCount,
    failOn: (call, failureKind) => void faultsByCall.set(call, failureKind),
    dispatchTo(dispatch, backoffMs = 1_000) {
      dispatchTarget = { dispatch, backoffMs };
      for (const task of pendingTasks) scheduleDispatch(task, task.scheduleTimeMs - clock.now(), 0);
    },
    async create(task) {
      callCount += 1;
      const failure = faultsByCall.get(callCount);
      const result = failure === 'refused' ? undefined : storeTask(task);
      if (result === undefined || failure !== undefined) {
        throw new TransientError('TASK_QUEUE_UNAVAILABLE', `createTask ${callCount}: ${failure}`);
      }
      return result;
    },
  };
}
