/** Reads a delay queue for `deploy`, whose package cannot import the format of a task. */
import { systemClock } from '../core/clock.ts';
import { tryDecodeTask } from '../desk/core/delay-tasks.ts';
import { readQueue } from '../desk/delayed/read-queue.ts';
import { googleCloud } from '../desk/diagnosis/rest-cloud.ts';
import type { SendRequest } from '../desk/diagnosis/rest-request.ts';

/**
 * Passes the topic of each delayed message to `isDone`, until that returns true. It omits a task with a ledger entry,
 * because only the entry shows whether the schedule was canceled.
 */
export async function scanDelayedTopics(
  send: SendRequest,
  queue: string,
  isDone: (topic: string) => boolean,
): Promise<void> {
  for await (const { bodies } of readQueue(
    { cloud: googleCloud(send), clock: systemClock() },
    queue,
    Infinity,
  ))
    for (const body of bodies) {
      const task = tryDecodeTask(body);
      if (task !== undefined && task.entry === undefined && isDone(task.topic)) return;
    }
}
