/** The task size option that `delay`, `retryLater`, `debounce` and `schedules` share. */
import { refused } from '../core/errors.ts';
import { whole } from '../core/options.ts';
import type { TaskQueue } from './task-queue.ts';

/**
 * Google documents two task size limits: 100 KB in the API reference and 1 MB on the quota page
 * (https://cloud.google.com/tasks/docs/quotas). The default is the smaller one.
 */
export const MAX_TASK_BYTES = 102_400;
/** The larger documented limit. */
const LARGEST_CAP = 1_048_576;

export const taskBytes = whole(1, LARGEST_CAP);

/** Throws ConfigError if even an empty task would exceed the limit. */
export function checkRoom(maxTaskBytes: number, { overheadBytes }: Pick<TaskQueue, 'overheadBytes'>): void {
  if (maxTaskBytes > overheadBytes) return;
  throw refused(
    'maxTaskBytes',
    maxTaskBytes,
    `more than the queue's overhead per task (${overheadBytes} bytes)`,
  );
}
