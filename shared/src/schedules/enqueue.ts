/**
 * Creates the task of a ledger entry. The name includes the generation and attempt, so a repeated call finds the same
 * task, while a new schedule or a recreated task gets a new name.
 */
import type { Clock } from '../core/clock.ts';
import { TransientError } from '../core/errors.ts';
import { taskFor } from '../tasks/task-body.ts';
import type { CreateLimits, Task, TaskQueue } from '../tasks/task-queue.ts';
import { scheduleTimeFor } from '../tasks/timing.ts';
import type { Entry } from './entry.ts';

function taskOf({ delayed, generation, attempt, atMs }: Entry, nowMs: number): Task {
  if (delayed?.entry?.generation !== generation) {
    throw new TransientError(
      'UNREADABLE_ENTRY',
      'A pending ledger entry has no message for its current generation.',
    );
  }
  // The store's clock has reached `atMs`. A fast local clock could exceed the queue's scheduling limit.
  const scheduleTimeMs = scheduleTimeFor(delayed.dueTimeMs, Math.min(nowMs, atMs));
  return taskFor({ ...delayed, attempt, hop: 0, scheduleTimeMs });
}

/** Resolves once the task exists. Rejects with the errors of `TaskQueue.create`. */
export async function enqueue(
  queue: TaskQueue,
  clock: Clock,
  entry: Entry,
  limits: CreateLimits = {},
): Promise<Readonly<{ task: string; answer: 'created' | 'exists' }>> {
  const task = taskOf(entry, clock.now());
  return { task: task.name, answer: await queue.create(task, limits) };
}
