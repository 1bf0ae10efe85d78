/**
 * Saves and loads the Cloud Tasks server's state as plain JSON data. Queues and tasks use Google's JSON format. Empty,
 * zero and false values may be omitted, and `{}` is a server without queues.
 *     queues[]               Queue (without derived fields), plus:
 *       tasks[]                in creation order, see saved-task.ts
 *       rememberedTaskNames[]  { name, until }: names that cannot be reused before that time
 *       iamPolicy              a google.iam.v1.Policy, if one was set
 *     rememberedQueueNames[] the same for deleted queues
 * A task that was in flight is due immediately, because delivery is at least once. The interrupted attempt counts as
 * dispatched without a response. If it was the last attempt, the task gets one more. Rate limit tokens and the
 * `stats()` counters are not saved, so a loaded queue starts with a full bucket.
 */
import type { Clock } from '../time/clock.ts';
import type { ServerState } from '../faults/restart.ts';
import type { Policies } from '../iam/policies.ts';
import { POLICY_SCHEMA, readPolicy, savePolicy } from '../iam/saved-policy.ts';
import {
  checkAtLocation,
  assertUnique,
  duration,
  mapLazily,
  list,
  type LongList,
  longList,
  omitEmptyFields,
  number,
  oneOf,
  optional,
  record,
  invalidValueError,
  text,
  timeMs,
  integerBetween,
  writeDuration,
  formatEpochMs,
} from '../json/saved-json.ts';
import { forEach, mapSteps, sort, type Steps } from '../collections/steps.ts';
import { durationOfMs } from './messages.ts';
import { checkQueueName, parseTaskName } from './names.ts';
import { parseQueueConfig, type QueueConfig } from './queue-config.ts';
import type { Queue, QueueHistory } from './queue.ts';
import type { RememberedNames } from './remembered-names.ts';
import { SAVED_ROUTING_SCHEMA, saveRouting, saveTask, SAVED_TASK_SCHEMA, restoreTask } from './saved-task.ts';
import type { TargetRules } from './target.ts';

export type SavedTasksPorts = Readonly<{
  clock: Clock;
  queues: Map<string, Queue>;
  /** The names of recently deleted queues. */
  deletedNames: RememberedNames;
  policies: Policies;
  open(config: QueueConfig, history: QueueHistory): Queue;
  nextSequence(): number;
  rules: Omit<TargetRules, 'routingOverride'>;
  /** Aborts all requests in flight and ignores their outcomes. */
  dropRequests(): void;
}>;

const RESERVED_NAMES_SCHEMA = longList(record({ name: text, until: timeMs }), 'name');
const optionalCount = optional(integerBetween(-1, 2 ** 31 - 1), 0);
const optionalDuration = optional(duration, null);

const SAVED_QUEUE_SCHEMA = record({
  name: text,
  appEngineRoutingOverride: optional(SAVED_ROUTING_SCHEMA, null),
  rateLimits: optional(
    record({ maxDispatchesPerSecond: optional(number, 0), maxConcurrentDispatches: optionalCount }),
    null,
  ),
  retryConfig: optional(
    record({
      maxAttempts: optionalCount,
      maxRetryDuration: optionalDuration,
      minBackoff: optionalDuration,
      maxBackoff: optionalDuration,
      maxDoublings: optionalCount,
    }),
    null,
  ),
  state: optional(oneOf('RUNNING', 'PAUSED'), 'RUNNING'),
  purgeTime: optional(timeMs, undefined),
  tasks: longList(SAVED_TASK_SCHEMA, 'name'),
  rememberedTaskNames: RESERVED_NAMES_SCHEMA,
  iamPolicy: POLICY_SCHEMA,
});

const SAVED_STATE_SCHEMA = record({
  queues: optional(list(SAVED_QUEUE_SCHEMA), []),
  rememberedQueueNames: RESERVED_NAMES_SCHEMA,
});

export function savedTasks(ports: SavedTasksPorts): ServerState {
  const { queues, deletedNames, policies } = ports;
  return {
    capture: () => ({
      queues: [...queues.values()].map((queue) => ({
        ...saveQueue(queue),
        ...omitEmptyFields({ iamPolicy: savePolicy(policies.find(queue)) }),
      })),
      rememberedQueueNames: saveNames(deletedNames),
    }),
    *prepare(saved) {
      const state = SAVED_STATE_SCHEMA(saved, 'tasks');
      assertUnique(state.queues, 'tasks.queues', '.name', ({ name }) => name);
      const usedNames = new Set(state.queues.map(({ name }) => name));
      const deletedQueueNames = yield* readNames(
        state.rememberedQueueNames,
        (name) => usedNames.has(name),
        checkQueueName,
      );
      const restoredQueues = yield* mapSteps(state.queues, (queue, i) =>
        restoreQueue(queue, `tasks.queues[${i}]`, ports),
      );
      return () => {
        for (const queue of queues.values()) queue.close();
        ports.dropRequests();
        queues.clear();
        deletedNames.clear();
        for (const { name, until } of deletedQueueNames) deletedNames.restore(name, until);
        for (const { queue, policy } of restoredQueues) {
          queues.set(queue.config.name, queue);
          if (policy !== undefined) policies.restore(queue, policy);
        }
        for (const queue of queues.values()) queue.pump();
      };
    },
  };
}

type ReservedName = Readonly<{ name: string; until: number }>;

function saveNames(rememberedNames: RememberedNames): Iterable<unknown> {
  const { names, endsMs } = rememberedNames.all();
  return mapLazily(names, (name, i) => ({ name, until: formatEpochMs(endsMs[i] ?? 0) }));
}

function saveQueue(queue: Queue): object {
  const { name, routingOverride, rateLimits, retry } = queue.config;
  const { paused, purgedMs } = queue.past();
  const formatDurationMs = (value: number): string | undefined =>
    value === 0 ? undefined : writeDuration(durationOfMs(value));
  return omitEmptyFields({
    name,
    appEngineRoutingOverride: routingOverride && saveRouting(routingOverride),
    rateLimits: {
      maxDispatchesPerSecond: rateLimits.maxDispatchesPerSecond,
      maxConcurrentDispatches: rateLimits.maxConcurrentDispatches,
    },
    retryConfig: omitEmptyFields({
      maxAttempts: retry.maxAttempts,
      maxRetryDuration: formatDurationMs(retry.maxRetryDurationMs),
      minBackoff: formatDurationMs(retry.minBackoffMs),
      maxBackoff: formatDurationMs(retry.maxBackoffMs),
      maxDoublings: retry.maxDoublings,
    }),
    state: paused ? 'PAUSED' : 'RUNNING',
    purgeTime: purgedMs === undefined ? undefined : formatEpochMs(purgedMs),
    tasks: queue.tasks.size() === 0 ? [] : queue.snapshot().map(saveTask),
    rememberedTaskNames: saveNames(queue.remembered),
  });
}

/** Restores a queue and its tasks. The queue sets no timer and dispatches nothing until its first `pump`. */
function* restoreQueue(
  savedQueue: ReturnType<typeof SAVED_QUEUE_SCHEMA>,
  statePath: string,
  ports: SavedTasksPorts,
) {
  const { tasks, rememberedTaskNames, state, purgeTime, iamPolicy, ...settings } = savedQueue;
  checkAtLocation(`${statePath}.name`, () => checkQueueName(settings.name));
  const config = checkAtLocation(statePath, () =>
    parseQueueConfig({ ...settings, stackdriverLoggingConfig: null }),
  );
  const checkTaskInQueue = (name: string, fieldPath: string): void => {
    const { queue: owningQueue } = checkAtLocation(fieldPath, () => parseTaskName(name));
    if (owningQueue !== config.name)
      throw invalidValueError(fieldPath, name, `the name of a task of ${config.name}`);
  };
  const rules = { ...ports.rules, routingOverride: config.routingOverride };
  const queue = ports.open(config, { paused: state === 'PAUSED', purgedMs: purgeTime });
  // Gets the task map while it is still empty, because the `tasks` getter deletes expired tasks as a side effect.
  const liveTasks = queue.tasks;
  yield* tasks((task, fieldPath) => {
    checkTaskInQueue(task.name, `${fieldPath}.name`);
    queue.add(restoreTask(task, fieldPath, ports.nextSequence(), ports.clock.now(), rules));
  });
  const names = yield* readNames(rememberedTaskNames, (name) => liveTasks.has(name), checkTaskInQueue);
  yield* forEach(names, ({ name, until }) => queue.remembered.restore(name, until));
  return { queue, policy: readPolicy(iamPolicy, statePath) };
}

/** Returns the reserved names, oldest first. A name cannot be both in use and reserved. */
function* readNames(
  savedNames: LongList<ReservedName>,
  isUsed: (name: string) => boolean,
  validateName: (name: string, statePath: string) => void,
): Steps<readonly ReservedName[]> {
  const names: ReservedName[] = [];
  yield* savedNames(({ name, until }, statePath) => {
    const fieldPath = `${statePath}.name`;
    checkAtLocation(fieldPath, () => validateName(name, fieldPath));
    if (isUsed(name)) throw invalidValueError(fieldPath, name, 'a name that nothing has now');
    names.push({ name, until });
  });
  return yield* sort(names, (a, b) => a.until - b.until);
}
