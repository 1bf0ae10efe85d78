/** Validates Cloud Tasks resource names, and rejects invalid ones with the real service's error messages. */
import { invalidNameError, invalidParentError, invalidTaskIdError } from './error-messages.ts';

/** The allowed characters and lengths come from the API reference for Queue.name and Task.name. */
const LOCATION_PATTERN = String.raw`projects/[A-Za-z0-9:.-]+/locations/[A-Za-z0-9-]+`;
const LOCATION_NAME = new RegExp(`^${LOCATION_PATTERN}$`);
const QUEUE_NAME = new RegExp(`^${LOCATION_PATTERN}/queues/[A-Za-z0-9-]{1,100}$`);
const TASK_ID = /^[A-Za-z0-9_-]{1,500}$/;

export function checkLocationName(parent: string): void {
  if (LOCATION_NAME.test(parent)) return;
  throw invalidParentError();
}

export function checkQueueName(name: string): void {
  if (QUEUE_NAME.test(name)) return;
  throw invalidNameError('queue');
}

/** Splits a task name into its queue and ID. Throws INVALID_ARGUMENT if the name is invalid. */
export function parseTaskName(name: string): { queue: string; id: string } {
  // Splits by position, because a queue may itself be named "tasks".
  const [, queue = '', id = ''] = /^((?:[^/]+\/){5}[^/]+)\/tasks\/(.*)$/s.exec(name) ?? [];
  if (!QUEUE_NAME.test(queue)) {
    throw invalidNameError('task');
  }
  if (TASK_ID.test(id)) return { queue, id };
  throw invalidTaskIdError(id);
}

export const lastSegment = (name: string): string => name.slice(name.lastIndexOf('/') + 1);

/** Returns the project ID of a valid resource name. */
export const projectOf = (name: string): string => name.split('/')[1] ?? '';
