/**
 * The port behind delayed delivery. A queue stores a task until its schedule time, and then calls the republisher until
 * the call succeeds.
 *
 * Task names are deterministic, so a redelivery after a crash gets `exists` instead of a second task.
 */

/** A task to create. */
export type Task = Readonly<{
  /** 1 to 500 characters of `A-Za-z0-9_-`, evenly spread (https://cloud.google.com/tasks/docs/reference/rest/v2/projects.locations.queues.tasks). */
  name: string;
  /** Milliseconds since the epoch, at most 30 days ahead. A time in the past means now. */
  scheduleTimeMs: number;
  /** The request body that the republisher receives. */
  body: Uint8Array;
}>;

/** The time limits of a `create` call. */
export type CreateLimits = Readonly<{
  /** A monotonic time, such as `context.deadline`. The call settles before it. */
  deadline?: number;
  /** Aborted when the caller no longer needs the result. */
  signal?: AbortSignal;
}>;

/** Creates tasks: `cloudTasksQueue` in production, `memoryTasks` in tests. */
export type TaskQueue = Readonly<{
  /** The bytes that the queue adds to each task for its name, target and headers. They count toward the size limit. */
  overheadBytes: number;
  /**
   * Resolves once the task is stored. Returns `exists` if the name is in use or was used recently. The queue never
   * dispatches a task before its schedule time, and retries it until the republisher succeeds.
   *
   * The call settles within a bounded time, and before the deadline if there is one. It rejects with PermanentError if
   * the task can never be stored, and otherwise with TransientError. After a TransientError, the task may have been
   * stored.
   */
  create(task: Task, limits?: CreateLimits): Promise<'created' | 'exists'>;
}>;
