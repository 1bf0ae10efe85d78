/** Runs the image's entry point with the page's files, and uses it from a second network namespace. */
import assert from 'node:assert/strict';
import { symlinkSync, writeFileSync } from 'node:fs';
import { test, type TestContext } from 'node:test';
import { fileURLToPath } from 'node:url';
import { libraryCommand } from '../../../deploy/src/assets.ts';
import { CLI, folder } from '../../../emulator/src/stack/cli-fixture.ts';
import { ROOT } from '../quotes.ts';
import { canCreateNamespaces, createNetwork } from './namespaces.ts';
import { APP_ENVIRONMENT, CONFIG, imageArguments } from './page.ts';

const skip = !canCreateNamespaces() && 'ip cannot create a network namespace';
const ENTRYPOINT = [libraryCommand(), ...imageArguments('ENTRYPOINT')];
const FOUR_PORTS = ['0.0.0.0:8700', '0.0.0.0:8701', '0.0.0.0:8702', '0.0.0.0:8703'];

async function startContainers(t: TestContext, args: string[], config = CONFIG) {
  const path = folder(t);
  writeFileSync(path('pubsub-guarantees.yaml'), config);
  symlinkSync(fileURLToPath(new URL('node_modules', ROOT)), path('node_modules'));
  const { startNode, openAddresses } = createNetwork(t, path('.'));
  const checkHealth = () => startNode('pubsub', imageArguments('CMD')).ended;
  assert.notEqual(await checkHealth(), 0);
  const stack = startNode('pubsub', args);
  await stack.waitFor(/^ready\b/im);
  const startApp = (code: string, ...flags: string[]) =>
    startNode('app', [...flags, '--input-type=module', '-e', code], APP_ENVIRONMENT);
  return { stack, checkHealth, openAddresses, startApp };
}

const PULLING_APP = `
  import { PubSub } from '@google-cloud/pubsub';
  const pubsub = new PubSub();
  const publish = (topic, text, attributes) => pubsub.topic(topic).publishMessage({ data: Buffer.from(text), attributes });
  const next = (name, count) => new Promise((resolve) => pubsub.subscription(name).on('message', (message) => {
    console.log('got ' + message.data);
    message.ack();
    if (--count === 0) resolve();
  }));
  void next('mailer', 1);
  await publish('reminders', 'reminder', { delay: '1h' });
  for (const dedupId of ['paid', 'paid']) await publish('orders', dedupId, { dedupId });
  await next('billing', 1);
  for (const sequence of ['2', '1']) await publish('parcels', sequence, { sequenceKey: 'a', sequence });
  await next('tracking', 2);
  await fetch(process.env.LOCAL_STACK_CONTROL + '/clock/advance', { method: 'POST', body: '{"by":"2h"}' });`;

const NODE_APP = `
  import { guarantees } from 'pubsub-guarantees/app';
  const app = guarantees();
  let handled;
  const next = (text) => new Promise((resolve) => (handled = (each) => each === text && resolve()));
  app.subscribe('billing', (message) => {
    console.log('got ' + JSON.parse(message.text()));
    handled?.(JSON.parse(message.text()));
  });
  await app.publish('orders', 'reminder', { delay: '1h' });
  await Promise.all([next('paid'), ...[1, 2].map(() => app.publish('orders', 'paid', { dedupId: 'paid' }))]);
  await app.publish('orders', '2', { sequenceKey: 'a', sequence: 2 });
  await Promise.all([next('2'), app.publish('orders', '1', { sequenceKey: 'a', sequence: 1 })]);
  await fetch(process.env.LOCAL_STACK_CONTROL + '/clock/advance', { method: 'POST', body: '{"by":"2h"}' });`;

const PUSHED_APP = `
  import { createServer } from 'node:http';
  createServer((request, response) => response.end(() => console.log('got ' + request.url))).listen(8080);
  const send = (method, path, body) => fetch(process.env.LOCAL_STACK_CONTROL + path, { method, body: JSON.stringify(body) });
  const topic = 'projects/my-shop/topics/orders';
  await send('PUT', '/v1/projects/my-shop/subscriptions/web', { topic, pushConfig: { pushEndpoint: 'http://app:8080/push' } });
  await send('POST', '/v1/' + topic + ':publish', { messages: [{ data: 'AA==' }] });
  const queues = 'projects/my-shop/locations/us-central1/queues';
  await send('POST', '/v2/' + queues, { name: queues + '/work' });
  await send('POST', '/v2/' + queues + '/work/tasks', { task: { httpRequest: { url: 'http://198.51.100.2:8080/task' } } });`;

const received = (output: string) => output.match(/(?<=^got ).*/gm) ?? [];

test('the image’s command serves another container', { skip }, async (t) => {
  const { stack, checkHealth, openAddresses, startApp } = await startContainers(t, ENTRYPOINT);
  await t.test('passes its health check', async () => assert.equal(await checkHealth(), 0));
  await t.test('opens exactly four ports, with a warning', () => {
    assert.deepEqual(openAddresses(), FOUR_PORTS);
    assert.match(stack.output(), /warning: .*no login/);
  });
  await t.test('drops a duplicate, orders a stream and delays a message', async () => {
    const app = startApp(PULLING_APP);
    await app.waitFor(/got reminder/);
    assert.deepEqual(received(app.output()), ['paid', '1', '2', 'reminder']);
  });
  await t.test('sends pushes and tasks to the other container', async () => {
    const app = startApp(PUSHED_APP);
    await app.waitFor(/got \/push/);
    await app.waitFor(/got \/task/);
  });
});

test('a Node app with dev.env gets once, inOrder and later', { skip }, async (t) => {
  const config = `project: my-shop
subscribers: { billing: { topic: orders, once: true, inOrder: true, later: true } }
services: { worker: { command: node subscriber.mts, subscribers: [billing] } }`;
  const { startApp } = await startContainers(t, ENTRYPOINT, config);
  const app = startApp(NODE_APP, '--env-file=.pubsub-guarantees/dev.env');
  await app.waitFor(/got reminder/);
  assert.deepEqual(received(app.output()), ['paid', '1', '2', 'reminder']);
});

test('no push or task leaves the container without --remote-targets', { skip }, async (t) => {
  const { stack, startApp } = await startContainers(t, [libraryCommand(), 'dev', '--host', '0.0.0.0']);
  const app = startApp(PUSHED_APP);
  await stack.waitFor(/ pubsub .*--remote-targets/);
  await stack.waitFor(/ tasks .*--remote-targets/);
  assert.deepEqual(received(app.output()), []);
});

test('dev opens no port without --host', { skip }, async (t) => {
  const { openAddresses } = await startContainers(t, [libraryCommand(), 'dev']);
  assert.deepEqual(openAddresses(), []);
});

test('npm start opens exactly four ports with --host', { skip }, async (t) => {
  const { stack, openAddresses } = await startContainers(t, [CLI, '--toolkit', '--host', '0.0.0.0']);
  assert.deepEqual(openAddresses(), FOUR_PORTS);
  assert.match(stack.output(), /warning: .*no login/);
});
