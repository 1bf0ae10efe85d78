import assert from 'node:assert/strict';
import { test } from 'node:test';
import { testServer, topicName } from './test-server.ts';

const PUSH = { pushConfig: { pushEndpoint: 'http://127.0.0.1:1/unused' } };

for (const project of ['emulator-project', 'local-project']) {
  const name = `projects/${project}/topics/jobs`;
  const hint = `A client uses ${name}. To use ${topicName('jobs')} instead, pass the project ID test-project to the client.`;

  test(`creating a function's topic in ${project} logs both projects`, async (t) => {
    const { call, create, log } = await testServer(t);
    await create('jobs', 'function', PUSH);
    await call('CreateTopic', { name });
    assert.deepEqual(log, [hint]);
  });

  test(`repeated calls that miss a function's topic in ${project} log one hint`, async (t) => {
    const { call, create, log } = await testServer(t);
    await create('jobs', 'function', PUSH);
    for (const method of ['GetTopic', 'Publish'])
      await assert.rejects(call(method, { topic: name }), { code: 5 });
    assert.deepEqual(log, [hint]);
  });
}

test('an unrelated topic or a second real project causes no hint', async (t) => {
  const { call, create, log } = await testServer(t);
  await create('jobs', 'function', PUSH);
  await call('CreateTopic', { name: 'projects/emulator-project/topics/mail' });
  await call('CreateTopic', { name: 'projects/second-project/topics/jobs' });
  assert.deepEqual(log, []);
});

test('programs that share an emulator without functions cause no hint', async (t) => {
  const { call, create, log } = await testServer(t);
  await create('jobs', 'worker');
  await call('CreateTopic', { name: 'projects/emulator-project/topics/jobs' });
  assert.deepEqual(log, []);
});

test('a stack whose own project is a placeholder causes no hint', async (t) => {
  const { call, create, log } = await testServer(t);
  await call('CreateTopic', { name: 'projects/local-project/topics/orders' });
  await create('jobs', 'function', PUSH);
  await call('CreateTopic', { name: 'projects/local-project/topics/jobs' });
  assert.deepEqual(log, []);
});
