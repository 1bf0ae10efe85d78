/**
 * Features of the service that the embedded server does not support. It returns an error instead of storing a setting
 * that it would ignore.
 */
import assert from 'node:assert/strict';
import { createTask, get, openQueue, refusedHere, type TasksCase } from '../section.ts';
import { HTTP_REQUEST, METHODS, QUEUE } from '../sources.ts';
import type { TasksWorld } from '../world.ts';

const EMAIL = 'invoker@demo-project.iam.gserviceaccount.com';

const logged = { stackdriverLoggingConfig: { samplingRatio: 0.5 } };

/** Runs `attempt`, asserts that the queue is unchanged, and then rethrows the attempt's error. */
async function unchanged(world: TasksWorld, attempt: () => Promise<unknown>): Promise<void> {
  const before = await get(world, 'GetQueue', world.queue);
  const ended = await attempt().then(
    () => undefined,
    (error: unknown) => error,
  );
  assert.deepEqual(await get(world, 'GetQueue', world.queue), before, 'the queue was changed');
  const { tasks } = await world.call('ListTasks', { parent: world.queue });
  assert.deepEqual(tasks, [], 'a task was kept');
  if (ended !== undefined) throw ended;
}

export const notServedCases: readonly TasksCase[] = [
  refusedHere(
    'the embedded server rejects a queue with a Cloud Logging config and does not create it',
    QUEUE,
    async (world) => {
      try {
        await openQueue(world, logged);
      } finally {
        const { queues } = await world.call('ListQueues', { parent: world.parent });
        assert.deepEqual(queues, []);
      }
    },
    /stackdriver/,
  ),
  refusedHere(
    "the embedded server rejects an update of a queue's logging config and changes nothing",
    QUEUE,
    async (world) => {
      await openQueue(world);
      const paths = ['stackdriver_logging_config.sampling_ratio', 'rate_limits.max_dispatches_per_second'];
      const queue = { name: world.queue, ...logged, rateLimits: { maxDispatchesPerSecond: 1 } };
      await unchanged(world, () => world.call('UpdateQueue', { queue, updateMask: { paths } }));
    },
    /stackdriver/,
  ),
  refusedHere('the embedded server rejects ListLocations as unsupported', METHODS, async (world) => {
    for await (const _ of world.client().listLocationsAsync({ name: 'projects/demo-project' })) return;
  }),
  // Only Google can issue access tokens for its APIs, so the embedded server rejects the task instead of faking a
  // token.
  refusedHere(
    'the embedded server rejects a task with an OAuth token and does not store it',
    HTTP_REQUEST,
    async (world) => {
      await openQueue(world);
      const oauthToken = { serviceAccountEmail: EMAIL };
      await unchanged(world, () => createTask(world, { httpRequest: { url: world.target.url, oauthToken } }));
    },
    /oauthToken/,
  ),
];
