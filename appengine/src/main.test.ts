import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { test, type TestContext } from 'node:test';
import { fileURLToPath } from 'node:url';
import { Firestore } from '@google-cloud/firestore';
import { PubSub, type Subscription } from '@google-cloud/pubsub';
import { ack, compose, type Context, silent, systemClock } from 'pubsub-guarantees';
import { delay } from 'pubsub-guarantees/delay';
import { firestoreLedger } from 'pubsub-guarantees/schedules/firestore';
import { cloudTasksClient, cloudTasksQueue } from 'pubsub-guarantees/tasks/cloud-tasks';
import { memoryTasks } from 'pubsub-guarantees/testing';
import { startCloudTasks, startFirestore, startPubsub, until } from 'pubsub-guarantees-emulator';

const MAIN = fileURLToPath(new URL('./main.ts', import.meta.url));
const LOCATION = 'projects/demo-project/locations/us-central1';
const QUEUE = `${LOCATION}/queues/delay-queue`;
const TOPIC = 'projects/demo-project/topics/out';

const environment = {
  GOOGLE_CLOUD_PROJECT: 'demo-project',
  ALLOWED_TOPICS: 'out',
  DEAD_LETTER_TOPIC: 'dead-letters',
  DELAY_QUEUE: 'delay-queue',
  TASKS_LOCATION: 'us-central1',
  GAE_ENV: 'standard',
  PORT: '0',
  METADATA_SERVER_DETECTION: 'none',
  CLOUD_TASKS_EMULATOR_HOST: '127.0.0.1:9',
  PUBSUB_EMULATOR_HOST: '127.0.0.1:9',
};

type Process = { child: ChildProcess; ended: Promise<number | null>; text: { out: string; err: string } };

function run(t: TestContext, change: Record<string, string> = {}): Process {
  const { PATH = '', NODE_OPTIONS = '', NODE_COMPILE_CACHE } = process.env;
  const env = { PATH, NODE_OPTIONS, NODE_COMPILE_CACHE, ...environment, ...change };
  const child = spawn(process.execPath, ['--conditions=source', MAIN], {
    env,
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  const text = { out: '', err: '' };
  child.stdout.on('data', (data: Buffer) => (text.out += data.toString()));
  child.stderr.on('data', (data: Buffer) => (text.err += data.toString()));
  t.after(() => child.kill('SIGKILL'));
  const ended = once(child, 'close').then(([code]) => code as number | null);
  return { child, ended, text };
}

const portOf = ({ text }: Process): Promise<number> =>
  until(() => {
    const port = /"message":"listening","port":(\d+)/.exec(text.out)?.[1];
    return port === undefined ? undefined : Number(port);
  });

test('the republisher exits with code 1 and names an invalid environment variable', async (t) => {
  const started = run(t, { ALLOWED_TOPICS: '' });
  assert.equal(await started.ended, 1);
  assert.match(started.text.err, /^cannot start: ALLOWED_TOPICS is not set\. Expected: [^\n]+\n$/);
});

test('the republisher exits with code 1 and names the port if it is in use', async (t) => {
  const other = createServer().listen(0, '127.0.0.1');
  await once(other, 'listening');
  t.after(() => other.close());
  const { port } = other.address() as { port: number };
  const started = run(t, { PORT: String(port) });
  assert.equal(await started.ended, 1);
  assert.match(started.text.err, new RegExp(`^cannot start: Cannot listen on port ${port}: [^\\n]+\\n$`));
});

test('the republisher serves /healthz, rejects unauthenticated tasks and exits with 0 on SIGTERM', async (t) => {
  const started = run(t);
  const base = `http://127.0.0.1:${await portOf(started)}`;
  assert.equal((await fetch(`${base}/healthz`)).status, 200);
  const headers = { 'X-CloudTasks-QueueName': 'delay-queue' };
  assert.equal((await fetch(`${base}/republish`, { method: 'POST', body: 'x', headers })).status, 403);
  started.child.kill('SIGTERM');
  assert.equal(await started.ended, 0);
  assert.equal(started.text.err, '');
});

test('B40: outside App Engine, X-AppEngine-QueueName does not authenticate a request', async (t) => {
  const started = run(t, {
    GAE_ENV: '',
    ALLOW_UNAUTH: '1',
    OIDC_AUDIENCE: 'https://republisher.example',
    OIDC_SERVICE_ACCOUNT: 'caller@p.iam.gserviceaccount.com',
  });
  const base = `http://127.0.0.1:${await portOf(started)}`;
  const headers = { 'X-AppEngine-QueueName': 'delay-queue' };
  assert.equal((await fetch(`${base}/republish`, { method: 'POST', body: 'x', headers })).status, 401);
  started.child.kill('SIGTERM');
  assert.equal(await started.ended, 0);
});

test('the republisher process publishes a delayed message and dead-letters an unreadable task', async (t) => {
  process.env['METADATA_SERVER_DETECTION'] = 'none';
  const clock = systemClock();
  let url = '';
  const tasks = await startCloudTasks({ clock, appEngine: () => url });
  const broker = await startPubsub({ clock });
  const client = cloudTasksClient({ projectId: 'demo-project', emulatorHost: tasks.address });
  const pubsub = new PubSub({ projectId: 'demo-project', apiEndpoint: broker.address });
  const store = await startFirestore({ clock });
  const firestore = new Firestore({
    projectId: 'demo-project',
    databaseId: 'records',
    host: store.address,
    ssl: false,
  });
  const subscriptions: Subscription[] = [];
  t.after(async () => {
    // Close the clients first, because they keep reconnecting for a long time after their server stops.
    await Promise.all(subscriptions.map((subscription) => subscription.close()));
    await client.close();
    await pubsub.close();
    await firestore.terminate();
    await store.close();
    await tasks.close();
    await broker.close();
  });
  await client.createQueue({ parent: LOCATION, queue: { name: QUEUE } });
  const received: { data: string; attributes: Record<string, string>; atMs: number }[] = [];
  for (const name of ['out', 'dead-letters']) {
    await pubsub.createTopic(name);
    const [subscription] = await pubsub.topic(name).createSubscription(`${name}-sub`);
    subscription.on('message', (message) => {
      received.push({ data: message.data.toString(), attributes: message.attributes, atMs: Date.now() });
      message.ack();
    });
    subscriptions.push(subscription);
  }
  const started = run(t, {
    CLOUD_TASKS_EMULATOR_HOST: tasks.address,
    PUBSUB_EMULATOR_HOST: broker.address,
    FIRESTORE_EMULATOR_HOST: store.address,
    FIRESTORE_DATABASE: 'records',
    COLLECTION_PREFIX: 'shop',
    QUEUE_MAX_ATTEMPTS: '100',
  });
  url = `http://127.0.0.1:${await portOf(started)}`;

  const queue = cloudTasksQueue(client, { queue: QUEUE, target: { appEngine: {} } });
  const ledger = firestoreLedger(firestore, { collection: 'shop-schedules', clock });
  const stage = compose(async () => ack(), [delay(queue, { clock, topic: TOPIC, ledger })]);
  const context = { consumer: 'delay', source: 'in', log: silent } as unknown as Context;
  const publishTime = new Date();
  const message = { id: '7', data: Buffer.from('hello'), attributes: { delay: '1' }, publishTime };
  assert.deepEqual(await stage(message, context), ack('scheduled'));
  const arrived = await until(() => received[0]);
  assert.equal(arrived.data, 'hello');
  assert.equal(arrived.attributes['dedupId'], 'in/7');
  assert.ok(arrived.atMs >= publishTime.getTime() + 1_000, 'not early');

  const headers = { 'X-AppEngine-QueueName': 'delay-queue' };
  assert.equal((await fetch(`${url}/republish`, { method: 'POST', body: '{', headers })).status, 200);
  const dead = await until(() => received[1]);
  assert.equal(dead.data, '{');
  assert.equal(dead.attributes['deadLetterReason'], 'UNREADABLE_TASK');

  // This message is published only if the republisher reads the ledger in the configured database and collection.
  const keyed = { ...message, id: '8', attributes: { delay: '1', scheduleKey: 'reminder' } };
  assert.deepEqual(await stage(keyed, context), ack('scheduled'));
  await until(() => received[2] ?? started.text.out.includes('Dropped a task'));
  assert.equal(received[2]?.attributes['dedupId'], 'in/8', started.text.out);

  // The queue deletes a task after QUEUE_MAX_ATTEMPTS, so the republisher replaces a failing task before then.
  const captured = memoryTasks({ clock });
  const forbidden = compose(async () => ack(), [delay(captured, { clock, topic: `${TOPIC}-forbidden` })]);
  await forbidden({ ...message, attributes: { delay: '3600' } }, context);
  const statusAfter = async (retries: string) => {
    const request = {
      method: 'POST',
      body: captured.created[0]!.body,
      headers: { ...headers, 'X-AppEngine-TaskRetryCount': retries },
    };
    return (await fetch(`${url}/republish`, request)).status;
  };
  assert.deepEqual([await statusAfter('97'), await statusAfter('98')], [403, 204]);
  started.child.kill('SIGTERM');
  assert.equal(await started.ended, 0);
});
