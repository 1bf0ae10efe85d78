/** Cloud Tasks takes 13 virtual seconds to create each task. */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { silent } from 'pubsub-guarantees';
import { virtualClock } from 'pubsub-guarantees/testing';
import { seedFrom, startStack } from 'pubsub-guarantees-emulator';
import { connectClients } from '../../functions/src/clients/index.ts';
import { taskQueue } from '../../functions/src/clients/task.ts';
import { readConfig as readFunctionConfig } from '../../functions/src/config/index.ts';
import { taskFor } from '../../shared/src/tasks/task-body.ts';
import { readConfig } from './config.ts';
import { start } from './start.ts';

process.env['METADATA_SERVER_DETECTION'] = 'none';

const DAY_MS = 86_400_000;

async function startSlowQueue(t: TestContext) {
  const clock = virtualClock(Date.now());
  const seed = seedFrom({ queues: ['later'] });
  const stack = await startStack({ seed, appEngine: 'http://127.0.0.1:1' });
  t.after(() => stack.close());
  stack.faults.attachCaller({
    kill: () => Promise.reject(new Error('This test kills no process.')),
    onCall: () => clock.advance(13_000).then(() => ({ applied() {} })),
  });
  const { project, pubsub, tasks } = stack.addresses;
  const variables = {
    GOOGLE_CLOUD_PROJECT: project,
    DEAD_LETTER_TOPIC: 'dead',
    DELAY_QUEUE: 'later',
    TASKS_LOCATION: 'us-central1',
    PUBSUB_EMULATOR_HOST: pubsub,
    CLOUD_TASKS_EMULATOR_HOST: tasks,
  };
  return { clock, variables, topic: `projects/${project}/topics/out` };
}

test('the delay function waits for the slow creation of a task', async (t) => {
  const { clock, variables } = await startSlowQueue(t);
  const { delay, emulators } = readFunctionConfig({ ...variables, TARGET_TOPIC: 'out' }, 'delay');
  const queue = await taskQueue(delay!, emulators, clock);
  const result = await queue.create({
    name: 'a',
    scheduleTimeMs: clock.now() + DAY_MS,
    body: Buffer.from('x'),
  });
  assert.deepEqual([result, clock.monotonic()], ['created', 13_000]);
});

test("the delay function stops waiting for a task at the shutdown's cutoff", async (t) => {
  const { clock, variables } = await startSlowQueue(t);
  const cutoff = new AbortController();
  const config = readFunctionConfig({ ...variables, TARGET_TOPIC: 'out' }, 'delay');
  const { tasks } = await connectClients(config, clock, silent, cutoff.signal);
  clock.after(7_500, () => cutoff.abort());
  const task = { name: 'a', scheduleTimeMs: clock.now() + DAY_MS, body: Buffer.from('x') };
  await assert.rejects(tasks.create(task), /before the shutdown/);
});

test('the republisher waits for the slow creation of a follow-up task', async (t) => {
  const { clock, variables, topic } = await startSlowQueue(t);
  const config = readConfig({ ...variables, GAE_ENV: 'standard', ALLOWED_TOPICS: topic });
  const server = await start({ ...config, host: '127.0.0.1', port: 0 }, clock, silent);
  t.after(() => server.close());
  const message = { id: '1', data: Buffer.from('x'), attributes: {}, publishTime: new Date(clock.now()) };
  const times = { scheduleTimeMs: clock.now(), dueTimeMs: clock.now() + DAY_MS };
  const { body } = taskFor({ key: 'k', topic, attempt: 0, hop: 0, message, ...times });
  const headers = { 'x-appengine-queuename': 'later' };
  const response = await fetch(`http://127.0.0.1:${server.port}/republish`, {
    method: 'POST',
    body,
    headers,
  });
  assert.ok(response.ok, await response.text());
  assert.equal(clock.monotonic(), 13_000);
});
