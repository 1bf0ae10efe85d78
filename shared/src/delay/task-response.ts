/**
 * Maps a task's outcome to an HTTP status and a log line. Only a confirmed publish, follow-up task or dead letter is a
 * success. The queue retries every other outcome.
 */
import { failureFields } from '../core/failure-fields.ts';
import { codeOf, faultOf } from '../core/errors.ts';
import type { Log } from '../core/log.ts';
import type { Outcome } from '../core/outcome.ts';

/**
 * - 204: published, or scheduled again.
 * - 200: dead-lettered.
 * - 403: the topic is not allowed.
 * - 409: this task failed, and the queue retries it.
 * - 503: this instance is full or stopping. Cloud Tasks then slows the whole queue, so no failure of a single task
 *   returns 503.
 */
export type TaskAnswer = Readonly<{ status: 200 | 204 | 403 | 409 | 503 }>;

/** The error code of a task whose topic is not in `allowedTopics`. */
export const TOPIC_NOT_ALLOWED_CODE = 'TOPIC_NOT_ALLOWED';

/** Logs a failed task without its message data. */
export function logTaskFailure(outcome: Outcome, log: Log): void {
  if (outcome.kind === 'ack') return;
  const fields = failureFields(outcome.error);
  const isDeadLettered = outcome.kind === 'deadLetter' && outcome.published === true;
  if (isDeadLettered) log.error('The task was dead-lettered.', fields);
  else if (fields.code === TOPIC_NOT_ALLOWED_CODE)
    log.error('The topic of the task is not allowed.', { event: 'topic_not_allowed', ...fields });
  else if (faultOf(outcome.error) === 'deployment')
    log.error('The task failed. The queue will retry it.', { event: 'deployment_fault', ...fields });
  else log.warn('The task failed. The queue will retry it.', fields);
}

export function toTaskResponse(outcome: Outcome, isStopping: boolean): TaskAnswer {
  if (outcome.kind === 'ack') return { status: 204 };
  if (outcome.kind === 'deadLetter' && outcome.published === true) return { status: 200 };
  const code = codeOf(outcome.error);
  if (code === TOPIC_NOT_ALLOWED_CODE) return { status: 403 };
  return { status: isStopping || code === 'MEMORY_FULL' ? 503 : 409 };
}
