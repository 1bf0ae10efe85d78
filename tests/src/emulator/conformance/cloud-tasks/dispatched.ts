/** Helpers that dispatch a task and inspect the requests that the test target received. */
import assert from 'node:assert/strict';
import { createTask, openQueue } from './section.ts';
import type { Received } from './target.ts';
import type { TasksWorld } from './world.ts';

const DAY_MS = 86_400_000;

/** Returns one header's value in every received request. `family` is the header prefix, such as `x-cloudtasks`. */
export const headersOf =
  (family: 'x-cloudtasks' | 'x-appengine') =>
  ({ target }: TasksWorld, header: string): (string | undefined)[] =>
    target.received.map(({ headers }) => headers[`${family}-${header}`] as string | undefined);

/** Dispatches one HTTP task and returns the received request. */
export const dispatchedHttp = (world: TasksWorld, request: object = {}, path = ''): Promise<Received> =>
  dispatched(world, { httpRequest: { url: `${world.target.url}${path}`, ...request } });

/** Dispatches one App Engine task and returns the received request. */
export const dispatchedAppEngine = (world: TasksWorld, request: object = {}): Promise<Received> =>
  dispatched(world, { appEngineHttpRequest: request });

/**
 * Dispatches a task whose target responds with 503, 404, 429, 500, 302 and then 200, as in the recording of the real
 * service.
 */
export async function recording(
  world: TasksWorld,
  dispatch: (world: TasksWorld) => Promise<Received>,
): Promise<void> {
  const statuses = [503, 404, 429, 500, 302, 200];
  world.target.answer.with = (n) => statuses[n] ?? 200;
  await dispatch(world);
  await world.pass(DAY_MS);
  assert.equal(world.target.received.length, statuses.length);
}

async function dispatched(world: TasksWorld, task: object): Promise<Received> {
  await openQueue(world);
  await createTask(world, task, 't');
  await world.pass(0);
  const [first] = world.target.received;
  assert.ok(first !== undefined, 'the task was not dispatched');
  return first;
}
