/**
 * Creates the task of a ledger entry. The name includes the generation and attempt, so a repeated call finds the same
 * task, while a new schedule or a recreated task gets a new name.
 */
import type { Clock } from '../core/clock.ts';
import { TransientError } from '../core/errors.ts';
import { type Delayed, taskFor } from '../tasks/task-body.ts';
import { MAX_TASK_BYTES } from '../tasks/task-options.ts';
import type { CreateLimits, Task, TaskQueue } from '../tasks/task-queue.ts';
import { scheduleTimeFor } from '../tasks/timing.ts';
import type { Entry } from './entry.ts';
import type { Ledger } from './ledger.ts';

type Ports = Readonly<{ queue: TaskQueue; clock: Clock; ledger?: Pick<Ledger, 'location'> | undefined }>;

function delayedOf({ delayed, generation, attempt, atMs }: Entry, nowMs: number): Delayed {
  if (delayed?.entry?.generation !== generation) {
    throw new TransientError(
      'UNREADABLE_ENTRY',
      'A pending ledger entry has no message for its current generation.',
    );
  }
  // The store's clock has reached `atMs`. A fast local clock could exceed the queue's scheduling limit.
  const scheduleTimeMs = scheduleTimeFor(delayed.dueTimeMs, Math.min(nowMs, atMs));
  return { ...delayed, attempt, hop: 0, scheduleTimeMs };
}

/** The entry's message was measured without the database, which must not push the task over the queue's limit. */
function taskOf(delayed: Delayed, { queue, ledger }: Ports): Task {
  const database = ledger?.location?.();
  if (database === undefined) return taskFor(delayed);
  const fits = ({ body }: Task): boolean => body.length + queue.overheadBytes <= MAX_TASK_BYTES;
  const namedTask = taskFor({ ...delayed, database });
  if (fits(namedTask)) return namedTask;
  const plainTask = taskFor(delayed);
  // If neither fits, the user has raised the limit, and an entry is far below the larger one.
  return fits(plainTask) ? plainTask : namedTask;
}

/** Resolves once the task exists. Rejects with the errors of `TaskQueue.create`. */
export async function enqueue(
  ports: Ports,
  entry: Entry,
  limits: CreateLimits = {},
): Promise<Readonly<{ task: string; answer: 'created' | 'exists' }>> {
  const task = taskOf(delayedOf(entry, ports.clock.now()), ports);
  return { task: task.name, answer: await ports.queue.create(task, limits) };
}
