/**
 * The task methods of google.cloud.tasks.v2.CloudTasks. Each returns a response, or throws a StatusError with the code
 * and message recorded from the real service. Repeating CreateTask with the same name returns ALREADY_EXISTS, even for
 * a while after the first task is removed.
 */
import { randomBytes } from 'node:crypto';
import { status } from '@grpc/grpc-js';
import type { Clock } from '../time/clock.ts';
import { invalidArgument, notFound, StatusError } from '../edge/status.ts';
import type {
  NameRequest,
  CreateTaskRequest,
  ListTasksRequest,
  TaskMessage,
  NameAndViewRequest,
} from './messages.ts';
import { parseTaskName } from './names.ts';
import { taskTooLargeError } from './error-messages.ts';
import { pageOf } from './paging.ts';
import { findQueue } from './queue-methods.ts';
import type { Queue } from './queue.ts';
import { createTask, taskAsStored, taskToMessage, type Task } from './task.ts';

/** Maximum page size (API reference, ListTasksRequest.page_size). */
const MAX_PAGE_SIZE = 1000;
/** Stays below a gRPC client's default receive limit of 4 MB. */
const MAX_PAGE_BYTES = 3_000_000;

export type TaskMethodPorts = Readonly<{
  clock: Clock;
  queues: ReadonlyMap<string, Queue>;
  appEngine: boolean;
  oidcTokens: boolean;
  maxTaskBytes: number;
  /** Returns the next number in the creation order of tasks, across all queues. */
  nextSequence(): number;
  /** The size of a Task message on the wire. */
  sizeOf(task: object): number;
}>;

export function taskMethods(ports: TaskMethodPorts) {
  const { clock, queues, maxTaskBytes } = ports;

  const buildTask = (queue: Queue, name: string, message: TaskMessage): Task => {
    const { appEngine, oidcTokens } = ports;
    const rules = { appEngine, oidcTokens, routingOverride: queue.config.routingOverride };
    const task = createTask(message, name, ports.nextSequence(), clock.now(), rules);
    const bytes = ports.sizeOf(taskAsStored(task));
    if (bytes <= maxTaskBytes) return task;
    throw taskTooLargeError(bytes, maxTaskBytes);
  };

  const findTask = (name: string): { queue: Queue; task: Task } => {
    const queue = queues.get(parseTaskName(name).queue);
    const task = queue?.tasks.get(name);
    if (queue !== undefined && task !== undefined) return { queue, task };
    throw notFound('Requested entity was not found.');
  };

  return {
    createTask({ parent, task: message, responseView }: CreateTaskRequest): object {
      const view = parseView(responseView);
      if (message == null) throw invalidArgument('CreateTaskRequest.task is required.');
      checkNameInQueue(message.name, parent);
      const queue = findQueue(queues, parent);
      const task = buildTask(queue, message.name || `${parent}/tasks/${randomId()}`, message);
      if (queue.tasks.has(task.name) || queue.remembered.has(task.name)) {
        throw new StatusError(status.ALREADY_EXISTS, 'Requested entity already exists');
      }
      queue.add(task);
      const reply = taskToMessage(task, view);
      queue.pump();
      return reply;
    },

    getTask({ name, responseView }: NameAndViewRequest): object {
      const view = parseView(responseView);
      if (queues.get(parseTaskName(name).queue)?.remembered.has(name) === true) {
        throw notFound(
          'The task no longer exists, though a task with this name existed recently. The task either successfully completed or was deleted.',
        );
      }
      return taskToMessage(findTask(name).task, view);
    },

    /** Lists tasks in creation order. The API reference allows any order. */
    listTasks(request: ListTasksRequest): object {
      const view = parseView(request.responseView);
      const { tasks } = findQueue(queues, request.parent);
      const limits = {
        maxSize: MAX_PAGE_SIZE,
        maxBytes: MAX_PAGE_BYTES,
        bytesOf: (task: Task) => ports.sizeOf(taskToMessage(task, view)),
      };
      const { items, nextPageToken } = pageOf(
        tasks.values(),
        (task) => task.sequence,
        request,
        limits,
        clock.now(),
      );
      return { tasks: items.map((task) => taskToMessage(task, view)), nextPageToken };
    },

    deleteTask({ name }: NameRequest): object {
      const { queue, task } = findTask(name);
      queue.remove(task);
      return {};
    },

    runTask({ name, responseView }: NameAndViewRequest): object {
      const view = parseView(responseView);
      const { queue, task } = findTask(name);
      queue.run(task);
      return taskToMessage(task, view);
    },
  };
}

function checkNameInQueue(name: string, parent: string): void {
  if (name === '') return;
  const { queue } = parseTaskName(name);
  if (queue === parent) return;
  throw invalidArgument(
    `The queue name from request ('${parent}') must be the same as the queue name in the named task ('${queue}').`,
  );
}

function parseView(view: string): 'BASIC' | 'FULL' {
  if (view === 'FULL') return 'FULL';
  if (view === 'BASIC' || view === 'VIEW_UNSPECIFIED') return 'BASIC';
  throw invalidArgument(`The response view ${JSON.stringify(view)} is not one of BASIC, FULL.`);
}

/** Generates a uniformly distributed numeric ID, like the real service. */
const randomId = (): string => randomBytes(8).readBigUInt64BE().toString().padStart(20, '0');
