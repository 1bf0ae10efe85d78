/** Adds the concurrency limit and the backoff of a Cloud Tasks queue to the memory queue. */
import { exponentialBackoffMs } from '../../../shared/src/async/backoff.ts';
import { Slots } from '../../../shared/src/async/slots.ts';
import { type Clock, sleep } from '../../../shared/src/core/clock.ts';
import type { TaskRequest } from '../../../shared/src/delay/republish.ts';
import { memoryTasks } from '../../../shared/src/tasks/memory.ts';
import type { TaskQueue } from '../../../shared/src/tasks/task-queue.ts';
import type { Reply } from './cloud-run.ts';
import { REDUCED, type Scale } from './scale.ts';

/** The defaults of the Terraform modules delay-queues and wake-queue. */
const QUEUES = {
  delay: { concurrency: 1_000, backoff: { minMs: 1_000, maxMs: 300_000 } },
  wake: { concurrency: 100, backoff: { minMs: 1_000, maxMs: 10_000 } },
};
type QueueName = keyof typeof QUEUES;

export function taskQueue(
  clock: Clock,
  name: QueueName,
  target: (task: TaskRequest) => Reply,
  scale: Scale = REDUCED,
): TaskQueue {
  const { concurrency, backoff } = QUEUES[name];
  const slots = new Slots(scale.load(concurrency));
  const queue = memoryTasks({ clock });
  queue.dispatchTo(async ({ body, scheduleTimeMs }, retryCount) => {
    if (retryCount > 0) await sleep(clock, exponentialBackoffMs(retryCount, backoff));
    if (!slots.tryTake()) await slots.wait();
    return target({ body, etaMs: scheduleTimeMs, retryCount }).finally(() => slots.free());
  }, 0);
  return queue;
}
