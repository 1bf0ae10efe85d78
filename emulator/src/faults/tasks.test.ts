import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { startFixture, until } from '../cloud-tasks/fixture.ts';
import { createFaults } from './index.ts';

/** Creates a queue with a one-second backoff, and sets the Cloud Tasks fault rules. */
async function faulty(t: TestContext, ...rules: readonly object[]) {
  const faults = createFaults();
  const fixture = await startFixture({ faults });
  t.after(fixture.close);
  const { client, parent, queue, target } = fixture;
  const retryConfig = { minBackoff: { seconds: 1 }, maxBackoff: { seconds: 1 } };
  await client.createQueue({ parent, queue: { name: queue, retryConfig } });
  faults.set({ rules: rules.map((rule) => ({ service: 'tasks', ...rule })) });
  const create = (id: string) =>
    client.createTask({
      parent: queue,
      task: { name: `${queue}/tasks/${id}`, httpRequest: { url: `${target.url}/${id}` } },
    });
  const urls = (): string => target.received.map(({ url }) => url).join();
  const rest = async (method: string, path: string, body?: object) => {
    const answer = await fixture.tasks.rest(
      method,
      `/v2/${path}`,
      '',
      Buffer.from(JSON.stringify(body) ?? ''),
    );
    return answer?.status;
  };
  return { ...fixture, faults, create, urls, rest, stats: fixture.tasks.stats };
}

test('a failure injected into the first CreateTask call rejects only that call', async (t) => {
  const { create, stats, faults, queue } = await faulty(t, {
    method: 'CreateTask',
    nth: 1,
    action: { type: 'fail', code: 'PERMISSION_DENIED' },
  });
  await assert.rejects(create('a'), { code: 7 });
  assert.equal(stats().dispatched, 0);
  await create('a');
  assert.deepEqual(
    faults.log().map(({ method, resource, n }) => [method, resource, n]),
    [['CreateTask', queue, 1]],
  );
});

test("a fault rule's nth option counts calls per queue, even if they name different tasks", async (t) => {
  const { client, queue, faults } = await faulty(t, {
    method: 'GetTask',
    nth: 2,
    action: { type: 'fail', code: 'ABORTED' },
  });
  await assert.rejects(client.getTask({ name: `${queue}/tasks/a` }), { code: 5 });
  await assert.rejects(client.getTask({ name: `${queue}/tasks/b` }), { code: 10 });
  assert.equal(faults.log()[0]?.resource, queue);
});

test('after a lost CreateTask reply, repeating the call returns ALREADY_EXISTS', async (t) => {
  const { create, urls } = await faulty(t, { method: 'CreateTask', nth: 1, action: { type: 'lose-reply' } });
  await assert.rejects(create('a'), { code: 14 });
  await assert.rejects(create('a'), { code: 6 });
  await until(() => urls() === '/a', 'the task is dispatched once');
});

for (const [when, code] of [
  ['before', undefined],
  ['after', 6],
] as const) {
  test(`a connection-cut fault drops the connection ${when} a task is created`, async (t) => {
    const { create } = await faulty(t, { method: 'CreateTask', nth: 1, action: { type: 'cut', when } });
    await assert.rejects(create('a'), { code: 14 });
    const again = create('a').then(
      () => undefined,
      (error: { code: number }) => error.code,
    );
    assert.equal(await again, code);
  });
}

test('a delay fault slows CreateTask in real time', async (t) => {
  const { create } = await faulty(t, { method: 'CreateTask', action: { type: 'delay', ms: 60 } });
  const start = performance.now();
  await create('a');
  assert.ok(performance.now() - start >= 55);
});

test('faults also apply to REST calls, which share their call counts with gRPC', async (t) => {
  const { rest, queue, create } = await faulty(
    t,
    { method: 'CreateTask', nth: 2, action: { type: 'fail', code: 'RESOURCE_EXHAUSTED' } },
    { method: 'GetQueue', nth: [1, 2], action: { type: 'cut' } },
    { method: 'PauseQueue', action: { type: 'lose-reply' } },
    { method: 'ResumeQueue', action: { type: 'delay', ms: 40 } },
  );
  await create('a');
  const task = { httpRequest: { url: 'http://127.0.0.1:9/' } };
  assert.equal(await rest('POST', `${queue}/tasks`, { task }), 429);
  assert.equal(await rest('POST', `${queue}/tasks`, { task }), 200);
  const get = () => rest('GET', queue);
  assert.deepEqual([await get(), await get(), await get()], [503, 503, 200]);
  assert.equal(await rest('POST', `${queue}:pause`), 503);
  const start = performance.now();
  assert.equal(await rest('POST', `${queue}:resume`), 200);
  assert.ok(performance.now() - start >= 35);
});

test('a dispatch with an injected failure does not reach the target, and is retried after its backoff', async (t) => {
  for (const action of [{ type: 'fail', status: 500 }, { type: 'fail' }]) {
    const { create, urls, clock, lines, stats } = await faulty(t, { method: 'dispatch', nth: 1, action });
    await create('a');
    await until(() => lines.length === 1, 'the attempt has failed');
    assert.match(lines[0] ?? '', action.status === undefined ? /broken by the faults/ : /status code 500/);
    assert.deepEqual([urls(), stats().inFlight], ['', 0]);
    clock.advance(1_000);
    await until(() => stats().succeeded === 1, 'it succeeded');
    assert.equal(urls(), '/a');
  }
});

test('a dispatch with a lose-reply fault reaches the target and is sent again', async (t) => {
  const { create, urls, clock, stats, target } = await faulty(t, {
    method: 'dispatch',
    nth: 1,
    action: { type: 'lose-reply' },
  });
  await create('a');
  await until(() => stats().inFlight === 0 && urls() === '/a', 'the first attempt is over');
  assert.equal(stats().pending, 1);
  clock.advance(1_000);
  await until(() => stats().succeeded === 1, 'it succeeded');
  assert.deepEqual(
    target.received.map(({ headers }) => headers['x-cloudtasks-taskretrycount']),
    ['0', '1'],
  );
});

test("a delayed dispatch waits on the stack's clock and does not count as in flight", async (t) => {
  const { create, urls, clock, stats } = await faulty(t, {
    method: 'dispatch',
    action: { type: 'delay', ms: 9_000 },
  });
  await create('a');
  assert.deepEqual([stats().inFlight, stats().pending, urls()], [0, 1, '']);
  clock.advance(8_999);
  assert.equal(stats().inFlight, 0);
  clock.advance(1);
  assert.equal(stats().inFlight, 1);
  await until(() => stats().succeeded === 1, 'it succeeded');
});

test('a duplicate fault sends a task twice but counts one attempt', async (t) => {
  const { create, urls, stats, target } = await faulty(t, {
    method: 'dispatch',
    nth: 1,
    action: { type: 'duplicate' },
  });
  await create('a');
  await until(() => urls() === '/a,/a' && stats().inFlight === 0, 'both are answered');
  assert.deepEqual([stats().succeeded, stats().dispatched, stats().pending], [1, 1, 0]);
  assert.deepEqual(
    target.received.map(({ headers }) => headers['x-cloudtasks-taskretrycount']),
    ['0', '0'],
  );
});

test('closing the server cancels delayed and duplicated dispatches', async (t) => {
  const { create, clock, tasks, urls, target } = await faulty(
    t,
    { method: 'dispatch', nth: 1, action: { type: 'delay', ms: 5_000 } },
    { method: 'dispatch', nth: 2, action: { type: 'duplicate' } },
  );
  target.answer.with = () => 'hang';
  await create('a');
  await create('b');
  await until(() => urls() === '/b,/b', 'the second is there twice');
  await tasks.close();
  clock.advance(10_000);
  assert.deepEqual([clock.timers(), urls()], [0, '/b,/b']);
});
