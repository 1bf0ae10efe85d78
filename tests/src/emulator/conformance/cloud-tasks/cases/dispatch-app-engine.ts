/** The request that an App Engine task's handler receives, and how the task is routed. */
import assert from 'node:assert/strict';
import { dispatchedAppEngine, headersOf, recording } from '../dispatched.ts';
import { createTask, openQueue, refused, seconds, section, taskName, type TasksCase } from '../section.ts';
import { APP_ENGINE_HANDLER, APP_ENGINE_REQUEST, QUEUE, RECORDED } from '../sources.ts';
import type { TasksWorld } from '../world.ts';

const of = section('Dispatching App Engine tasks');
const DAY_MS = 86_400_000;
const each = headersOf('x-appengine');
const AGENT = 'AppEngine-Google; (+http://code.google.com/appengine)';

async function timeout(world: TasksWorld): Promise<void> {
  world.target.answer.with = (n) => (n === 0 ? 'hang' : 200);
  await openQueue(world);
  await createTask(world, { appEngineHttpRequest: {}, dispatchDeadline: seconds(15) });
  await world.pass(16_000);
  assert.equal(world.target.received.length, 2, 'not tried again after the deadline');
}

export const dispatchAppEngineCases: readonly TasksCase[] = [
  of(
    'an App Engine request has the queue name, task name and schedule time in X-AppEngine headers',
    APP_ENGINE_HANDLER,
    async (world) => {
      await dispatchedAppEngine(world);
      assert.deepEqual([each(world, 'queuename'), each(world, 'taskname')], [['conformance'], ['t']]);
      assert.equal(Number(each(world, 'tasketa')[0]) * 1_000, world.now());
    },
  ),
  of('X-AppEngine-TaskRetryCount starts at 0 and increases with each retry', RECORDED, async (world) => {
    await recording(world, dispatchedAppEngine);
    assert.deepEqual(each(world, 'taskretrycount'), ['0', '1', '2', '3', '4', '5']);
  }),
  of(
    'X-AppEngine-TaskExecutionCount equals the retry count if every attempt gets a response',
    RECORDED,
    async (world) => {
      await recording(world, dispatchedAppEngine);
      assert.deepEqual(each(world, 'taskexecutioncount'), ['0', '1', '2', '3', '4', '5']);
    },
  ),
  of('X-AppEngine-TaskPreviousResponse has the previous status on each retry', RECORDED, async (world) => {
    await recording(world, dispatchedAppEngine);
    assert.deepEqual(each(world, 'taskpreviousresponse'), [undefined, '503', '404', '429', '500', '302']);
  }),
  of('X-AppEngine-TaskRetryReason is App Error after an unsuccessful response', RECORDED, async (world) => {
    await recording(world, dispatchedAppEngine);
    const reasons = each(world, 'taskretryreason');
    assert.deepEqual(reasons, [undefined, ...Array.from({ length: 5 }, () => 'App Error')]);
  }),
  of(
    'a timeout counts as a retry but not an execution, with the reason Instance Unavailable',
    RECORDED,
    async (world) => {
      await timeout(world);
      assert.deepEqual(
        ['taskretrycount', 'taskexecutioncount', 'taskpreviousresponse', 'taskretryreason'].map(
          (name) => each(world, name)[1],
        ),
        ['1', '0', '0', 'Instance Unavailable'],
      );
    },
  ),
  of('the default User-Agent of an App Engine request is AppEngine-Google', RECORDED, async (world) => {
    assert.equal((await dispatchedAppEngine(world)).headers['user-agent'], AGENT);
  }),
  of(
    "an App Engine request has the caller's User-Agent followed by App Engine's",
    APP_ENGINE_REQUEST,
    async (world) => {
      const { headers } = await dispatchedAppEngine(world, { headers: { 'User-Agent': 'mine' } });
      assert.equal(headers['user-agent'], `mine ${AGENT}`);
    },
  ),
  of(
    'the Content-Type of a body is application/octet-stream by default',
    APP_ENGINE_REQUEST,
    async (world) => {
      assert.equal(
        (await dispatchedAppEngine(world, { body: Buffer.from('a') })).headers['content-type'],
        'application/octet-stream',
      );
    },
  ),
  of("an App Engine request keeps the caller's Content-Type", APP_ENGINE_REQUEST, async (world) => {
    const headers = { 'Content-Type': 'application/json' };
    assert.equal(
      (await dispatchedAppEngine(world, { headers, body: Buffer.from('{}') })).headers['content-type'],
      'application/json',
    );
  }),
  of(
    'an App Engine request omits caller values for the Host, X-Google-* and X-AppEngine-* headers',
    APP_ENGINE_REQUEST,
    async (world) => {
      const { headers } = await dispatchedAppEngine(world, {
        headers: {
          Host: 'forged.example',
          'X-Google-A': 'forged',
          'X-AppEngine-TaskName': 'forged',
          'x-appengine-b': 'forged',
        },
      });
      assert.equal(headers['x-appengine-taskname'], 't');
      assert.deepEqual([headers['x-google-a'], headers['x-appengine-b']], [undefined, undefined]);
      assert.notEqual(headers.host, 'forged.example');
    },
  ),
  of('an App Engine task is dispatched to its relative URI', APP_ENGINE_REQUEST, async (world) => {
    assert.equal((await dispatchedAppEngine(world, { relativeUri: '/a/b?c=d' })).url, '/a/b?c=d');
  }),
  of(
    'an App Engine task without a relative URI is dispatched to the path /',
    APP_ENGINE_REQUEST,
    async (world) => {
      assert.equal((await dispatchedAppEngine(world)).url, '/');
    },
  ),
  of(
    'an App Engine task without routing is dispatched to the default service',
    APP_ENGINE_REQUEST,
    async (world) => {
      await dispatchedAppEngine(world);
      assert.deepEqual(world.routings, [{}]);
    },
  ),
  of(
    'an App Engine task is dispatched to the service, version and instance in its routing',
    APP_ENGINE_REQUEST,
    async (world) => {
      const appEngineRouting = { service: 'worker', version: 'v1', instance: '2' };
      await dispatchedAppEngine(world, { appEngineRouting });
      assert.deepEqual(world.routings, [appEngineRouting]);
    },
  ),
  of("the queue's routing override replaces the task's routing", QUEUE, async (world) => {
    await openQueue(world, { appEngineRoutingOverride: { service: 'override' } });
    await createTask(world, {
      appEngineHttpRequest: { appEngineRouting: { service: 'worker', version: 'v1' } },
    });
    await world.pass(0);
    assert.deepEqual(world.routings, [{ service: 'override' }]);
  }),
  of('the routing override does not affect HTTP tasks', QUEUE, async (world) => {
    await openQueue(world, { appEngineRoutingOverride: { service: 'override' } });
    await createTask(world);
    await world.pass(0);
    assert.deepEqual([world.target.received.length, world.routings], [1, []]);
  }),
  of(
    'an App Engine task is retried at its original URI after a redirect response',
    APP_ENGINE_REQUEST,
    async (world) => {
      world.target.answer.with = (n) =>
        n === 0 ? { status: 302, headers: { location: '/elsewhere' } } : 200;
      await dispatchedAppEngine(world, { relativeUri: '/task' });
      await world.pass(DAY_MS);
      assert.deepEqual(
        world.target.received.map(({ url }) => url),
        ['/task', '/task'],
      );
    },
  ),
  of('a 204 response from App Engine is a success', APP_ENGINE_REQUEST, async (world) => {
    world.target.answer.with = () => 204;
    await dispatchedAppEngine(world);
    await refused(world.call('GetTask', { name: taskName(world, 't') }), 'NOT_FOUND');
  }),
];
