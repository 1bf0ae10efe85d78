/** A read-only view of the queues and tasks for Desk. Reading it does not count as a client call. */
import { takeFirstSorted } from '../collections/first-sorted.ts';
import type { Queue } from './queue.ts';
import type { QueueStats } from './queue-stats.ts';
import type { Task } from './task.ts';

type QueueView = Readonly<{
  name: string;
  isPaused: boolean;
  retry: Queue['config']['retry'];
  stats: QueueStats;
}>;

export type TaskLook = Readonly<{
  /** The full name. */
  name: string;
  queue: string;
  /** The next dispatch time, in milliseconds since the epoch. */
  dueMs: number;
  createdMs: number;
  method: string;
  /** A URL, or a path of the App Engine service. */
  url: string;
  body: Buffer;
  dispatches: number;
  isInFlight: boolean;
  /** The status of the last attempt. It is absent while the attempt is running and after a success. */
  lastStatus?: Readonly<{ code: number; message: string }>;
}>;

export type TasksLook = Readonly<{
  queues(): readonly QueueView[];
  /** Returns up to `limit` tasks from all queues, earliest due time first. */
  tasks(limit: number): readonly TaskLook[];
}>;

export function createTasksInspector(queues: ReadonlyMap<string, Queue>): TasksLook {
  function* allTasks(): Iterable<Readonly<{ queue: Queue; task: Task }>> {
    for (const queue of queues.values()) for (const task of queue.held()) yield { queue, task };
  }
  return {
    queues: () =>
      [...queues].map(([name, queue]) => ({
        name,
        isPaused: queue.past().paused ?? false,
        retry: queue.config.retry,
        stats: queue.stats(),
      })),
    tasks: (limit) =>
      takeFirstSorted(allTasks(), limit, (left, right) => left.task.dueMs < right.task.dueMs).map(
        ({ queue, task }) => ({
          name: task.name,
          queue: queue.config.name,
          dueMs: task.dueMs,
          createdMs: task.createdMs,
          method: task.target.method,
          url: task.target.kind === 'http' ? task.target.url : task.target.relativeUri,
          body: task.target.body,
          dispatches: task.dispatches,
          isInFlight: task.inFlight > 0,
          ...(task.last?.status !== undefined && { lastStatus: task.last.status }),
        }),
      ),
  };
}
