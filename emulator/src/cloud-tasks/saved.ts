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
import type { Clock } from '../clock.ts';
import type { State } from '../faults/restart.ts';
import type { Policies } from '../iam/policies.ts';
import { POLICY, readPolicy, savePolicy } from '../iam/saved-policy.ts';
import {
  accepted,
  assertUnique,
  duration,
  lazily,
  list,
  type LongList,
  longList,
  meaningful,
  number,
  oneOf,
  optional,
  record,
  refused,
  text,
  timeMs,
  whole,
  writeDuration,
  writeMs,
} from '../saved-json.ts';
import { forEach, mapSteps, sort, type Steps } from '../steps.ts';
import { durationOfMs } from './messages.ts';
import { checkQueueName, parseTaskName } from './names.ts';
import { parseQueueConfig, type QueueConfig } from './queue-config.ts';
import type { Queue, QueuePast } from './queue.ts';
import type { RememberedNames } from './remembered-names.ts';
import { ROUTING, saveRouting, saveTask, TASK, taskOf } from './saved-task.ts';
import type { TargetRules } from './target.ts';

export type SavedTasksPorts = Readonly<{
  clock: Clock;
  queues: Map<string, Queue>;
  /** The names of recently deleted queues. */
  deletedNames: RememberedNames;
  policies: Policies;
  open(config: QueueConfig, past: QueuePast): Queue;
  nextSequence(): number;
  rules: Omit<TargetRules, 'routingOverride'>;
  /** Aborts all requests in flight and ignores their outcomes. */
  dropRequests(): void;
}>;

const NAMES = longList(record({ name: text, until: timeMs }), 'name');
const count = optional(whole(-1, 2 ** 31 - 1), 0);
const length = optional(duration, null);

const QUEUE = record({
  name: text,
  appEngineRoutingOverride: optional(ROUTING, null),
  rateLimits: optional(
    record({ maxDispatchesPerSecond: optional(number, 0), maxConcurrentDispatches: count }),
    null,
  ),
  retryConfig: optional(
    record({
      maxAttempts: count,
      maxRetryDuration: length,
      minBackoff: length,
      maxBackoff: length,
      maxDoublings: count,
    }),
    null,
  ),
  state: optional(oneOf('RUNNING', 'PAUSED'), 'RUNNING'),
  purgeTime: optional(timeMs, undefined),
  tasks: longList(TASK, 'name'),
  rememberedTaskNames: NAMES,
  iamPolicy: POLICY,
});

const STATE = record({ queues: optional(list(QUEUE), []), rememberedQueueNames: NAMES });

export function savedTasks(ports: SavedTasksPorts): State {
  const { queues, deletedNames, policies } = ports;
  return {
    capture: () => ({
      queues: [...queues.values()].map((queue) => ({
        ...saveQueue(queue),
        ...meaningful({ iamPolicy: savePolicy(policies.find(queue)) }),
      })),
      rememberedQueueNames: saveNames(deletedNames),
    }),
    *prepare(saved) {
      const state = STATE(saved, 'tasks');
      assertUnique(state.queues, 'tasks.queues', '.name', ({ name }) => name);
      const used = new Set(state.queues.map(({ name }) => name));
      const deleted = yield* readNames(state.rememberedQueueNames, (name) => used.has(name), checkQueueName);
      const opened = yield* mapSteps(state.queues, (queue, i) =>
        openQueue(queue, `tasks.queues[${i}]`, ports),
      );
      return () => {
        for (const queue of queues.values()) queue.close();
        ports.dropRequests();
        queues.clear();
        deletedNames.clear();
        for (const { name, until } of deleted) deletedNames.restore(name, until);
        for (const { queue, policy } of opened) {
          queues.set(queue.config.name, queue);
          if (policy !== undefined) policies.restore(queue, policy);
        }
        for (const queue of queues.values()) queue.pump();
      };
    },
  };
}

type Remembered = Readonly<{ name: string; until: number }>;

function saveNames(remembered: RememberedNames): Iterable<unknown> {
  const { names, endsMs } = remembered.all();
  return lazily(names, (name, i) => ({ name, until: writeMs(endsMs[i] ?? 0) }));
}

function saveQueue(queue: Queue): object {
  const { name, routingOverride, rateLimits, retry } = queue.config;
  const { paused, purgedMs } = queue.past();
  const ms = (value: number): string | undefined =>
    value === 0 ? undefined : writeDuration(durationOfMs(value));
  return meaningful({
    name,
    appEngineRoutingOverride: routingOverride && saveRouting(routingOverride),
    rateLimits: {
      maxDispatchesPerSecond: rateLimits.maxDispatchesPerSecond,
      maxConcurrentDispatches: rateLimits.maxConcurrentDispatches,
    },
    retryConfig: meaningful({
      maxAttempts: retry.maxAttempts,
      maxRetryDuration: ms(retry.maxRetryDurationMs),
      minBackoff: ms(retry.minBackoffMs),
      maxBackoff: ms(retry.maxBackoffMs),
      maxDoublings: retry.maxDoublings,
    }),
    state: paused ? 'PAUSED' : 'RUNNING',
    purgeTime: purgedMs === undefined ? undefined : writeMs(purgedMs),
    tasks: queue.tasks.size() === 0 ? [] : queue.snapshot().map(saveTask),
    rememberedTaskNames: saveNames(queue.remembered),
  });
}

/** Restores a queue and its tasks. The queue sets no timer and dispatches nothing until its first `pump`. */
function* openQueue(saved: ReturnType<typeof QUEUE>, place: string, ports: SavedTasksPorts) {
  const { tasks, rememberedTaskNames, state, purgeTime, iamPolicy, ...given } = saved;
  accepted(`${place}.name`, () => checkQueueName(given.name));
  const config = accepted(place, () => parseQueueConfig({ ...given, stackdriverLoggingConfig: null }));
  const inQueue = (name: string, where: string): void => {
    const { queue: owner } = accepted(where, () => parseTaskName(name));
    if (owner !== config.name) throw refused(where, name, `the name of a task of ${config.name}`);
  };
  const rules = { ...ports.rules, routingOverride: config.routingOverride };
  const queue = ports.open(config, { paused: state === 'PAUSED', purgedMs: purgeTime });
  // Reads `tasks` while the queue is empty, because a later read would delete the expired tasks.
  const held = queue.tasks;
  yield* tasks((task, where) => {
    inQueue(task.name, `${where}.name`);
    queue.add(taskOf(task, where, ports.nextSequence(), ports.clock.now(), rules));
  });
  const names = yield* readNames(rememberedTaskNames, (name) => held.has(name), inQueue);
  yield* forEach(names, ({ name, until }) => queue.remembered.restore(name, until));
  return { queue, policy: readPolicy(iamPolicy, place) };
}

/** Returns the reserved names, oldest first. A name cannot be both in use and reserved. */
function* readNames(
  saved: LongList<Remembered>,
  isUsed: (name: string) => boolean,
  check: (name: string, place: string) => void,
): Steps<readonly Remembered[]> {
  const names: Remembered[] = [];
  yield* saved(({ name, until }, place) => {
    const where = `${place}.name`;
    accepted(where, () => check(name, where));
    if (isUsed(name)) throw refused(where, name, 'a name that nothing has now');
    names.push({ name, until });
  });
  return yield* sort(names, (a, b) => a.until - b.until);
}
