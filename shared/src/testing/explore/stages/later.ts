/**
 * The `later` stage: the delay middleware, an in-memory task queue and the republisher. It checks that no message
 * arrives early. Messages with a `scheduleKey` also use a ledger and its sweep.
 */
import { asksForRecurrence, ATTRIBUTE } from '../../../core/attributes.ts';
import { contextFor } from '../../../core/context.ts';
import { describedOptionError } from '../../../core/errors.ts';
import { deadLettering } from '../../../dead-letter/dead-lettering.ts';
import { delay } from '../../../delay/delay.ts';
import { republish } from '../../../delay/republish.ts';
import { guarded } from '../../../guarded.ts';
import type { Handler, Middleware } from '../../../core/handler.ts';
import { silent } from '../../../core/log.ts';
import type { Publisher } from '../../../publish/publisher.ts';
import { type MemoryLedger, memoryLedger } from '../../../schedules/memory.ts';
import { sweepSchedules } from '../../../schedules/sweep.ts';
import { memoryTasks } from '../../../tasks/memory.ts';
import type { Task, TaskQueue } from '../../../tasks/task-queue.ts';
import type { SimulatedProcess } from '../machine.ts';
import { TOPIC } from '../messages.ts';
import { DEAD_LETTER_TOPIC } from '../observed.ts';
import {
  CONSUMER,
  type RunContext,
  deliverTo,
  type BackgroundPass,
  type ProcessHandlers,
  type Stage,
  withStoreSteps,
  observeHandler,
} from '../stage.ts';

/** How long the queue waits before it retries a failed task. */
const TASK_BACKOFF_MS = 10_000;
const SWEEP_EVERY_MS = 300_000;

type DelayStores = Readonly<{ queue: TaskQueue; ledger: MemoryLedger }>;

/** Replaces a process's queue or ledger. The kit's own tests use it to pass a mutant. */
type MutateStores = (ports: DelayStores) => DelayStores;

export const laterStage = (mutateStores?: MutateStores): Stage<Handler> => ({
  open(runContext) {
    const delays = openDelays(runContext, mutateStores);
    return {
      start(simulatedProcess, publisher, handler) {
        const { middleware, task, passes } = delays.start(simulatedProcess, publisher);
        const observedHandler = observeHandler(runContext, handler, {
          endsBy: 'ack',
          isLeased: false,
          isTimed: true,
        });
        const guardedHandler = guarded(observedHandler, {
          publisher,
          deadLetterTopic: DEAD_LETTER_TOPIC,
          later: middleware,
        });
        return {
          deliver: deliverTo(guardedHandler, simulatedProcess),
          task,
          passes,
        };
      },
      hasWork: delays.hasWork,
    };
  },
});

/** The queue and the ledger of a run. */
export type Delays = Readonly<{
  start(
    simulatedProcess: SimulatedProcess,
    publisher: Publisher,
  ): Readonly<{
    middleware: Middleware;
    queue: TaskQueue;
    task: NonNullable<ProcessHandlers['task']>;
    passes: readonly BackgroundPass[];
  }>;
  hasWork(): boolean;
}>;

export function openDelays(runContext: RunContext, mutateStores: MutateStores = (ports) => ports): Delays {
  const { world, messages } = runContext;
  const recurringIndex = messages.findIndex(({ attributes }) => asksForRecurrence(attributes));
  if (recurringIndex >= 0) {
    const expected = 'no scheduleCron, because a run must end. Pass single occurrences as messages';
    throw describedOptionError(`messages[${recurringIndex}]`, 'a recurring message', expected);
  }
  const tasks = memoryTasks({ clock: world.clock });
  const ledger = memoryLedger({ clock: world.clock });
  const hasScheduleKeys = messages.some(({ attributes }) => attributes[ATTRIBUTE.scheduleKey] !== undefined);
  /** Maps a task name to the index of the message that created the task. */
  const messageByTask = new Map<string, number | undefined>();
  tasks.dispatchTo(
    (task) =>
      runContext.run(
        'task',
        messageByTask.get(task.name),
        async (service) => (await service.task?.(task)) ?? { status: 404 },
      ),
    TASK_BACKOFF_MS,
  );
  return {
    start(simulatedProcess, publisher) {
      const { clock } = simulatedProcess;
      const trackingQueue: TaskQueue = {
        ...tasks,
        create(task, limits) {
          if (!messageByTask.has(task.name)) messageByTask.set(task.name, world.current()?.message);
          return tasks.create(task, limits);
        },
      };
      const { queue, ledger: processLedger } = mutateStores({
        queue: withStoreSteps(simulatedProcess, trackingQueue, 'tasks', { create: 'write' }, runContext),
        ledger: withStoreSteps(
          simulatedProcess,
          ledger,
          'ledger',
          { change: 'write', read: 'read', due: 'read', defer: 'write', pending: 'read' },
          runContext,
        ),
      });
      const republishTask = republish(
        { publisher, queue, deadLetters: deadLettering(publisher, DEAD_LETTER_TOPIC) },
        { allowedTopics: [TOPIC], clock, log: silent, ledger: processLedger },
      );
      const sweep = sweepSchedules(processLedger, queue, { clock });
      return {
        queue,
        middleware: delay(queue, { clock, topic: TOPIC, ledger: processLedger }),
        task: ({ body, scheduleTimeMs }: Task) => republishTask({ body, etaMs: scheduleTimeMs }),
        passes: hasScheduleKeys
          ? [
              {
                name: 'sweep-schedules',
                everyMs: SWEEP_EVERY_MS,
                run: () => sweep(contextFor(clock, { consumer: CONSUMER, log: silent })),
              },
            ]
          : [],
      };
    },
    hasWork: () => tasks.pending() > 0,
  };
}
