/** The task size option that `delay`, `retryLater`, `debounce` and `schedules` share. */
import { optionError } from '../core/errors.ts';
import { integer } from '../core/options.ts';
import type { TaskQueue } from './task-queue.ts';

/**
 * Google documents two task size limits: 100 KB in the API reference and 1 MB on the quota page
 * (https://cloud.google.com/tasks/docs/quotas). The default is the smaller one.
 */
export const MAX_TASK_BYTES = 102_400;
/** The larger documented limit. */
const MAX_TASK_BYTES_LIMIT = 1_048_576;

export const checkTaskBytes = integer(1, MAX_TASK_BYTES_LIMIT);

/** Throws ConfigError if even an empty task would exceed the limit. */
export function checkAboveOverhead(
  maxTaskBytes: number,
  { overheadBytes }: Pick<TaskQueue, 'overheadBytes'>,
): void {
  if (maxTaskBytes > overheadBytes) return;
  throw optionError(
    'maxTaskBytes',
    maxTaskBytes,
    `more than the queue's overhead per task (${overheadBytes} bytes)`,
  );
}
