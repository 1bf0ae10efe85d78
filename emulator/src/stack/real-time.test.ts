/**
 * Checks that scenarios that take minutes or days on the stack's clock happen on schedule without a real wait.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { after, before, test } from 'node:test';
import { v1 } from '@google-cloud/pubsub';
import { CloudTasksClient } from '@google-cloud/tasks';
import { credentials } from '@grpc/grpc-js';
import { startStack } from './stack.ts';
import type { Stack } from './stack-types.ts';
import { startToolkit, type Toolkit } from './toolkit/toolkit.ts';

const SECOND_MS = 1_000;
const DAY_MS = 86_400_000;

// Without this, the clients first try to reach a metadata server.
process.env['METADATA_SERVER_DETECTION'] = 'none';

let stack: Stack;
let toolkit: Toolkit;
let target: Server;
let targetUrl: string;
/** The requests that the test's HTTP server has received: each one's path and its arrival time on the stack's clock. */
const asked: { path: string; atMs: number }[] = [];

type Clients = Readonly<{
  publisher: v1.PublisherClient;
  subscriber: v1.SubscriberClient;
  tasks: CloudTasksClient;
}>;
let own: Clients;
let ofToolkit: Clients;
const closers: (() => Promise<unknown>)[] = [];

function clientsOf({ addresses }: Stack | Toolkit): Clients {
  const at = (address: string) => ({
    projectId: addresses.project,
    apiEndpoint: '127.0.0.1',
    port: Number(address.split(':')[1]),
    sslCreds: credentials.createInsecure(),
  });
  const clients = {
    publisher: new v1.PublisherClient(at(addresses.pubsub)),
    subscriber: new v1.SubscriberClient(at(addresses.pubsub)),
    tasks: new CloudTasksClient(at(addresses.tasks)),
  };
  closers.push(...Object.values(clients).map((client) => () => client.close()));
  return clients;
}

before(async () => {
  target = createServer({ keepAliveTimeout: 0 }, (request, response) => {
    const path = request.url ?? '';
    asked.push({ path, atMs: stack.clock.now() });
    request.resume().once('end', () => response.writeHead(path.startsWith('/fails') ? 500 : 204).end());
  });
  target.listen(0, '127.0.0.1');
  await once(target, 'listening');
  targetUrl = `http://127.0.0.1:${(target.address() as AddressInfo).port}`;
  [stack, toolkit] = await Promise.all([startStack(), startToolkit()]);
  stack.clock.freeze();
  toolkit.clock.freeze();
  [own, ofToolkit] = [clientsOf(stack), clientsOf(toolkit)];
});

after(async () => {
  for (const close of closers) await close();
  await stack?.close();
  await toolkit?.close();
  target?.close();
  target?.closeAllConnections();
});

const nameOf = (kind: string, id: string): string => `projects/${stack.addresses.project}/${kind}/${id}`;

async function pull({ subscriber }: Clients, subscription: string) {
  const [{ receivedMessages }] = await subscriber.pull({
    subscription,
    maxMessages: 10,
    returnImmediately: true,
  });
  return receivedMessages ?? [];
}

test('advancing the clock delivers a message with a 45-day delay through the republisher on time', async () => {
  const { project } = toolkit.addresses;
  const subscription = `projects/${project}/subscriptions/delay-out-sub`;
  const messages = [{ data: Buffer.from('reminder'), attributes: { delay: String(45 * 86_400) } }];
  await ofToolkit.publisher.publish({ topic: `projects/${project}/topics/delay-in`, messages });
  await toolkit.clock.advance(45 * DAY_MS - SECOND_MS);
  assert.deepEqual(await pull(ofToolkit, subscription), [], 'it was early');
  await toolkit.clock.advance(SECOND_MS);
  const [arrived, ...more] = await pull(ofToolkit, subscription);
  assert.equal(arrived?.message?.data?.toString(), 'reminder');
  assert.deepEqual(more, []);
  await ofToolkit.subscriber.acknowledge({ subscription, ackIds: [arrived?.ackId ?? ''] });
});

test('advancing the clock past a ten-minute ack deadline redelivers the message', async () => {
  const [topic, subscription] = [nameOf('topics', 'deadline'), nameOf('subscriptions', 'deadline')];
  await own.publisher.createTopic({ name: topic });
  await own.subscriber.createSubscription({ name: subscription, topic, ackDeadlineSeconds: 600 });
  await own.publisher.publish({ topic, messages: [{ data: Buffer.from('a') }] });
  assert.equal((await pull(own, subscription)).length, 1);
  await stack.clock.advance(600 * SECOND_MS - 1);
  assert.equal((await pull(own, subscription)).length, 0, 'it was delivered again before the deadline');
  await stack.clock.advance(SECOND_MS);
  const [again] = await pull(own, subscription);
  assert.equal(again?.message?.data?.toString(), 'a', 'it did not come again');
  await own.subscriber.acknowledge({ subscription, ackIds: [again?.ackId ?? ''] });
});

test('advancing the clock runs five failing pushes with backoff and dead-letters the message', async () => {
  const [topic, subscription] = [nameOf('topics', 'failing'), nameOf('subscriptions', 'failing')];
  const [dead, deadLetters] = [nameOf('topics', 'dead'), nameOf('subscriptions', 'dead')];
  await Promise.all([topic, dead].map((name) => own.publisher.createTopic({ name })));
  await own.subscriber.createSubscription({ name: deadLetters, topic: dead });
  await own.subscriber.createSubscription({
    name: subscription,
    topic,
    pushConfig: { pushEndpoint: `${targetUrl}/fails` },
    deadLetterPolicy: { deadLetterTopic: dead, maxDeliveryAttempts: 5 },
    retryPolicy: { minimumBackoff: { seconds: 10 }, maximumBackoff: { seconds: 600 } },
  });
  const from = stack.clock.now();
  await own.publisher.publish({ topic, messages: [{ data: Buffer.from('a') }] });
  await stack.clock.advance(3_600 * SECOND_MS);
  const [parked] = await pull(own, deadLetters);
  assert.equal(parked?.message?.attributes?.['CloudPubSubDeadLetterSourceDeliveryCount'], '5');
  const at = asked.filter(({ path }) => path === '/fails').map(({ atMs }) => atMs - from);
  assert.equal(at.length, 5);
  at.slice(1).forEach((atMs, index) => {
    assert.ok(atMs - (at[index] ?? 0) >= 10 * SECOND_MS, `attempts at ${at.join(', ')} ms`);
  });
});

test("advancing the clock dispatches 100 queued tasks at the queue's rate of one per second", async () => {
  const parent = nameOf('locations', 'us-central1');
  const name = `${parent}/queues/slow`;
  const [queue] = await own.tasks.createQueue({
    parent,
    queue: { name, rateLimits: { maxDispatchesPerSecond: 1 } },
  });
  const from = stack.clock.now();
  const task = { httpRequest: { url: `${targetUrl}/slow` } };
  await Promise.all(Array.from({ length: 100 }, () => own.tasks.createTask({ parent: name, task })));
  await stack.clock.advance(120 * SECOND_MS);
  const at = asked.filter(({ path }) => path === '/slow').map(({ atMs }) => atMs - from);
  // The queue dispatches an initial burst, whose size the service chooses, and then one task per second.
  const burst = queue.rateLimits?.maxBurstSize ?? 0;
  const each = Array.from({ length: 100 }, (_, index) => Math.max(index - burst + 1, 0) * SECOND_MS);
  assert.deepEqual(at, each);
});
