/** CreateTask: names and de-duplication. */
import assert from 'node:assert/strict';
import {
  byName,
  createTask,
  later,
  openQueue,
  refused,
  seconds,
  section,
  taskName,
  type TasksCase,
} from '../section.ts';
import { METHODS, QUOTAS, RECORDED, TASK } from '../sources.ts';
import type { TasksWorld } from '../world.ts';

const HOUR_MS = 3_600_000;
const EXISTS = 'Requested entity already exists';
const NO_QUEUE =
  'Queue does not exist. If you just created the queue, wait at least a minute for the queue to initialize.';
const badId = (id: string): string =>
  `Task ID "${id}" can contain only letters ([A-Za-z]), numbers ([0-9]), hyphens (-), or underscores (_). Task ID must between 1 and 500 characters.`;

const of = section('Creating tasks: names');
/** Creates a task that is not dispatched during the case. */
const waiting = (world: TasksWorld, id?: string) =>
  createTask(world, { scheduleTime: later(world, HOUR_MS) }, id);

export const taskNameCases: readonly TasksCase[] = [
  of('CreateTask generates a task name and returns it', METHODS, async (world) => {
    await openQueue(world);
    const [{ name }] = await world
      .client()
      .createTask({ parent: world.queue, task: { httpRequest: { url: world.target.url } } });
    assert.match(name ?? '', new RegExp(`^${world.queue}/tasks/[A-Za-z0-9_-]{1,500}$`));
  }),
  of('CreateTask returns NOT_FOUND for a queue that does not exist', RECORDED, async (world) => {
    await refused(createTask(world), 'NOT_FOUND', NO_QUEUE);
  }),
  of('CreateTask returns INVALID_ARGUMENT for a parent that is not a queue', METHODS, async (world) => {
    await refused(
      world.call('CreateTask', { parent: world.parent, task: { httpRequest: { url: 'http://a.example' } } }),
      'INVALID_ARGUMENT',
    );
  }),
  of('CreateTask returns INVALID_ARGUMENT for a request without a task', METHODS, async (world) => {
    await openQueue(world);
    await refused(world.call('CreateTask', { parent: world.queue }), 'INVALID_ARGUMENT');
  }),
  of('CreateTask accepts letters, digits, hyphens and underscores in a task ID', TASK, async (world) => {
    await openQueue(world);
    assert.equal((await waiting(world, 'Aa-0_9')).name, taskName(world, 'Aa-0_9'));
  }),
  of('CreateTask returns INVALID_ARGUMENT for a period in a task ID', RECORDED, async (world) => {
    await openQueue(world);
    await refused(waiting(world, 'a.b'), 'INVALID_ARGUMENT', badId('a.b'));
  }),
  of('CreateTask returns INVALID_ARGUMENT for an empty task ID', RECORDED, async (world) => {
    await openQueue(world);
    await refused(waiting(world, ''), 'INVALID_ARGUMENT', badId(''));
  }),
  of('CreateTask accepts a task ID of 500 characters', RECORDED, async (world) => {
    await openQueue(world);
    await waiting(world, 'x'.repeat(500));
  }),
  of('CreateTask rejects a task ID of 501 characters', RECORDED, async (world) => {
    await openQueue(world);
    await refused(waiting(world, 'x'.repeat(501)), 'INVALID_ARGUMENT', badId('x'.repeat(501)));
  }),
  of('CreateTask returns INVALID_ARGUMENT for a task name in another queue', RECORDED, async (world) => {
    await openQueue(world);
    const other = `${world.parent}/queues/another`;
    await refused(
      createTask(world, { name: `${other}/tasks/t` }),
      'INVALID_ARGUMENT',
      `The queue name from request ('${world.queue}') must be the same as the queue name in the named task ('${other}').`,
    );
  }),
  of('CreateTask returns ALREADY_EXISTS for the name of a pending task', RECORDED, async (world) => {
    await openQueue(world);
    await waiting(world, 't');
    await refused(waiting(world, 't'), 'ALREADY_EXISTS', EXISTS);
  }),
  of('CreateTask returns ALREADY_EXISTS for the name of a recently executed task', METHODS, async (world) => {
    await openQueue(world);
    await createTask(world, {}, 't');
    await world.pass(0);
    await refused(createTask(world, {}, 't'), 'ALREADY_EXISTS', EXISTS);
  }),
  of('CreateTask returns ALREADY_EXISTS for the name of a recently deleted task', METHODS, async (world) => {
    await openQueue(world);
    await waiting(world, 't');
    await world.call('DeleteTask', byName(world, 't'));
    await refused(waiting(world, 't'), 'ALREADY_EXISTS', EXISTS);
  }),
  of('CreateTask returns ALREADY_EXISTS for the name of a recently purged task', METHODS, async (world) => {
    await openQueue(world);
    await waiting(world, 't');
    await world.call('PurgeQueue', { name: world.queue });
    await refused(waiting(world, 't'), 'ALREADY_EXISTS', EXISTS);
  }),
  // Google's quotas page and the protos say that a task name stays reserved for about one hour, which is the embedded
  // server's default. Other Google pages say up to 24 hours.
  of('a task name can be reused one hour after the task was deleted', QUOTAS, async (world) => {
    await openQueue(world);
    await waiting(world, 't');
    await world.call('DeleteTask', byName(world, 't'));
    await world.pass(HOUR_MS - 1);
    await refused(waiting(world, 't'), 'ALREADY_EXISTS', EXISTS);
    await world.pass(1);
    await waiting(world, 't');
  }),
  of('the same task ID may be used in two queues', TASK, async (world) => {
    await openQueue(world);
    await openQueue(world, {}, 'another');
    await waiting(world, 't');
    const name = `${world.parent}/queues/another/tasks/t`;
    await world.call('CreateTask', {
      parent: `${world.parent}/queues/another`,
      task: { name, httpRequest: { url: world.target.url } },
    });
  }),
  of('CreateTask ignores values for output-only fields', TASK, async (world) => {
    await openQueue(world);
    const given = {
      createTime: seconds(1),
      dispatchCount: 5,
      responseCount: 4,
      view: 'BASIC',
      scheduleTime: later(world, 1_000),
    };
    const { createTime, dispatchCount, responseCount } = await createTask(world, given);
    assert.deepEqual([Number(createTime.seconds) * 1_000, dispatchCount, responseCount], [world.now(), 0, 0]);
  }),
];
