/**
 * The queue methods of google.cloud.tasks.v2.CloudTasks. Each returns a response, or throws a StatusError with the code
 * and message recorded from the real service.
 */
import { status } from '@grpc/grpc-js';
import type { Clock } from '../time/clock.ts';
import { invalidArgument, notFound, StatusError } from '../edge/status.ts';
import type { NameRequest, CreateQueueRequest, ListQueuesRequest, UpdateQueueRequest } from './messages.ts';
import { checkLocationName, checkQueueName } from './names.ts';
import { pageOf } from './paging.ts';
import { defaultQueueConfig, parseQueueConfig, type QueueConfig } from './queue-config.ts';
import { queueFilter } from './queue-filter.ts';
import { applyUpdateMask } from './queue-update.ts';
import type { Queue } from './queue.ts';
import type { RememberedNames } from './remembered-names.ts';
import { outsideParentError } from './error-messages.ts';

/** Maximum page size (API reference, ListQueuesRequest.page_size). */
const MAX_PAGE_SIZE = 9800;

export type QueueMethodPorts = Readonly<{
  clock: Clock;
  queues: Map<string, Queue>;
  /** The names of recently deleted queues. */
  deletedNames: RememberedNames;
  open(config: QueueConfig): Queue;
}>;

export function queueMethods({ clock, queues, deletedNames, open }: QueueMethodPorts) {
  const requireQueue = (name: string): Queue => findQueue(queues, name);

  const addQueue = (config: QueueConfig): object => {
    if (deletedNames.has(config.name)) {
      throw new StatusError(
        status.FAILED_PRECONDITION,
        'The queue cannot be created because a queue with this name existed too recently.',
      );
    }
    const newQueue = open(config);
    queues.set(config.name, newQueue);
    return newQueue.toMessage();
  };

  return {
    createQueue({ parent, queue }: CreateQueueRequest): object {
      checkLocationName(parent);
      if (queue == null) throw invalidArgument('CreateQueueRequest.queue is required.');
      checkQueueName(queue.name);
      if (!queue.name.startsWith(`${parent}/queues/`)) {
        throw outsideParentError(queue.name, parent);
      }
      const config = parseQueueConfig(queue);
      if (queues.has(queue.name)) throw new StatusError(status.ALREADY_EXISTS, 'Queue already exists');
      return addQueue(config);
    },

    /** "Creates the queue if it does not exist and updates the queue if it does exist" (API reference). */
    updateQueue({ queue: message, updateMask }: UpdateQueueRequest): object {
      if (message == null) throw invalidArgument('UpdateQueueRequest.queue is required.');
      checkQueueName(message.name);
      const paths = updateMask?.paths ?? [];
      const queue = queues.get(message.name);
      if (queue !== undefined) {
        queue.reconfigure(applyUpdateMask(queue.config, message, paths));
        return queue.toMessage();
      }
      if (paths.length === 0) return addQueue(parseQueueConfig(message));
      return addQueue(applyUpdateMask(defaultQueueConfig(message.name), message, paths));
    },

    getQueue: ({ name }: NameRequest): object => requireQueue(name).toMessage(),

    /** Lists queues in lexicographical order, as the API reference specifies. */
    listQueues(request: ListQueuesRequest): object {
      checkLocationName(request.parent);
      const matchesFilter = queueFilter(request.filter);
      const names = [...queues.keys()].filter((name) => name.startsWith(`${request.parent}/queues/`)).sort();
      const queueMessages = names.map((name) => ({ name, message: requireQueue(name).toMessage() }));
      const { items, nextPageToken } = pageOf(
        queueMessages.filter(({ message }) => matchesFilter(message)),
        ({ name }) => name,
        request,
        { maxSize: MAX_PAGE_SIZE, maxBytes: Number.POSITIVE_INFINITY, bytesOf: () => 0 },
        clock.now(),
      );
      return { queues: items.map(({ message }) => message), nextPageToken };
    },

    deleteQueue({ name }: NameRequest): object {
      checkQueueName(name);
      const queue = queues.get(name);
      if (queue === undefined) throw notFound('Requested entity was not found.');
      queue.close();
      queues.delete(name);
      deletedNames.add(name);
      return {};
    },

    purgeQueue({ name }: NameRequest): object {
      const queue = requireQueue(name);
      queue.purge();
      return queue.toMessage();
    },

    pauseQueue({ name }: NameRequest): object {
      const queue = requireQueue(name);
      queue.setPaused(true);
      return queue.toMessage();
    },

    resumeQueue({ name }: NameRequest): object {
      const queue = requireQueue(name);
      queue.setPaused(false);
      return queue.toMessage();
    },
  };
}

/** Throws INVALID_ARGUMENT for an invalid name, and NOT_FOUND for an unknown or deleted queue. */
export function findQueue(queues: ReadonlyMap<string, Queue>, name: string): Queue {
  checkQueueName(name);
  const queue = queues.get(name);
  if (queue !== undefined) return queue;
  throw notFound(
    'Queue does not exist. If you just created the queue, wait at least a minute for the queue to initialize.',
  );
}
