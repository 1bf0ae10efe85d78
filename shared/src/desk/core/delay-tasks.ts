/** Decides which queues can hold a consumer's tasks, whose task a task is, and why it waits. */
import { ATTRIBUTE } from '../../core/attributes.ts';
import { delayQueues, drainingQueues } from '../../environment/index.ts';
import { SAGA_ATTRIBUTE } from '../../sagas/attributes.ts';
import { entryId } from '../../schedules/entry.ts';
import { messageKey } from '../../tasks/compose-delayed.ts';
import { type Delayed, decodeDelayed } from '../../tasks/task-body.ts';
import type { DescribedFunction, Description } from './description.ts';

/** Includes the republisher's queues, because a long delay continues in any of them, or waits in one that is draining. */
export function queuesOf(
  { project, republisher }: Description,
  { delays }: DescribedFunction,
): readonly string[] {
  if (delays === undefined) return [];
  const republisherQueues = [delayQueues, drainingQueues].flatMap((readQueues) => {
    try {
      return readQueues(republisher?.environment ?? {}, project);
    } catch {
      // A description may omit the republisher's variables, and the doctor reports an invalid value.
      return [];
    }
  });
  const isInProject = (queue: string): boolean => queue.startsWith(`projects/${project}/`);
  return [...new Set([...delays.queues, ...republisherQueues.filter(isInProject)])];
}

/** A queue may also hold wake-ups and the tasks of other programs. */
export function tryDecodeTask(body: Uint8Array | undefined): Delayed | undefined {
  try {
    return body && decodeDelayed(body);
  } catch {
    return undefined;
  }
}

/** The message's subscription still names the consumer after its target has changed. After a rename, only the topic does. */
export function isTaskOf({ functions }: Description, consumer: DescribedFunction, task: Delayed): boolean {
  const hasReceived = ({ source, returnSubscription = source }: DescribedFunction): boolean =>
    task.message.subscription === source || task.message.subscription === returnSubscription;
  if (consumer.delays === undefined) return false;
  if (hasReceived(consumer)) return true;
  // A `delay` function never retries, but its target topic also receives the retries of a function that reads it.
  const isForeignRetry = consumer.kind === 'delay' && isRetry(task);
  return task.topic === consumer.delays.topic && !isForeignRetry && !functions.some(hasReceived);
}

/** A task has no error if an older release wrote it, or if the retry has since had to wait for a throttle. */
export const isRetry = ({ entry, attempt, lastError }: Delayed): boolean =>
  entry === undefined && (attempt > 0 || lastError !== undefined);

/** Whether the task is a retry, a throttled message or a saga's timer. */
export const isToolkitWait = (task: Delayed): boolean =>
  isRetry(task) ||
  ATTRIBUTE.throttleSlot in task.message.attributes ||
  task.message.attributes[SAGA_ATTRIBUTE.sagaAction] === 'tick';

/** Whether a publisher asked for this wait, and gave it no key. */
export function isCancellable({ consumer, source }: DescribedFunction, task: Delayed): boolean {
  const { entry, message } = task;
  if (isToolkitWait(task)) return false;
  // Under `DELAY_LEDGER: all`, the entry is named after the message. Comparing the names spares a read for each task.
  return (
    entry === undefined ||
    entry.id === entryId({ consumer, source, identity: messageKey(message, { consumer, source }) })
  );
}
