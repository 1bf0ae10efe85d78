/** Tests that a function's optional settings reach its clients. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Firestore } from '@google-cloud/firestore';
import { systemClock } from 'pubsub-guarantees';
import { firestoreCounters } from 'pubsub-guarantees/order/firestore';
import { cloudTasksClient } from 'pubsub-guarantees/tasks/cloud-tasks';
import { virtualClock } from 'pubsub-guarantees/testing';
import { startCloudTasks, startFirestore } from 'pubsub-guarantees-emulator';
import { readConfig } from '../config/index.ts';
import { counterStart } from './outbox.ts';
import { taskQueue } from './task.ts';

process.env['METADATA_SERVER_DETECTION'] = 'none';

const BASE = {
  GOOGLE_CLOUD_PROJECT: 'p',
  TARGET_TOPIC: 'out',
  DEAD_LETTER_TOPIC: 'dead',
  COLLECTION_PREFIX: 'shop',
};
const clock = systemClock();

test('a stream starts at the counter of COUNTER_SCOPE', async (t) => {
  const server = await startFirestore({ clock });
  const firestore = new Firestore({ projectId: 'p', host: server.address, ssl: false });
  t.after(() => firestore.terminate().then(() => server.close()));
  const counters = firestoreCounters(firestore, { collection: 'shop-counters', scope: 'orders' });
  await counters.take('key', { id: 'first', count: 7, epoch: 'e' });
  const config = readConfig({ ...BASE, ORDER_START: 'counter', COUNTER_SCOPE: 'orders' }, 'fifo');
  const start = await counterStart(config, firestore, clock);
  assert.equal((await start.read('key'))?.next, 8);
});

test('a task calls REPUBLISHER_URL with a token of REPUBLISHER_SERVICE_ACCOUNT', async (t) => {
  // The server's clock never advances, so it does not dispatch the task.
  const serverClock = virtualClock();
  const identity = { token: () => 'unused', jwks: () => ({ keys: [] }) };
  const server = await startCloudTasks({ clock: serverClock, identity });
  const client = cloudTasksClient({ projectId: 'p', emulatorHost: server.address });
  t.after(() => client.close().then(() => server.close()));
  const parent = 'projects/p/locations/us-central1';
  const [name, url] = [`${parent}/queues/later`, `https://${server.address}`];
  const account = 'tasks@shop.iam.gserviceaccount.com';
  await client.createQueue({ parent, queue: { name } });
  const environment = { DELAY_QUEUE: name, REPUBLISHER_URL: url, REPUBLISHER_SERVICE_ACCOUNT: account };
  const { delay } = readConfig({ ...BASE, ...environment }, 'delay');
  const queue = await taskQueue(delay!, { tasks: server.address }, clock);
  await queue.create({ name: 'a', scheduleTimeMs: serverClock.now() + 60_000, body: Buffer.from('x') });
  const [{ httpRequest }] = await client.getTask({ name: `${name}/tasks/a` });
  assert.equal(httpRequest?.url, `${url}/republish`);
  assert.deepEqual(httpRequest.oidcToken, { serviceAccountEmail: account, audience: url });
});
