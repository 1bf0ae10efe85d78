/** The deprecated options and methods of the entry points that load a vendor's client, and of the emulator. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { Firestore } from '@google-cloud/firestore';
import { Redis } from 'ioredis';
import { ack, contextFor, inbox, outgoing, publishPending, silent, systemClock } from 'pubsub-guarantees';
import { startCloudTasks, startFirestore, startPubsub } from 'pubsub-guarantees-emulator';
import { firestoreClaims, firestoreInbox } from 'pubsub-guarantees/dedup/firestore';
import { evictionPolicy, evictionWarning, redisClaims } from 'pubsub-guarantees/dedup/redis';
import { cloudTasksClient, cloudTasksQueue } from 'pubsub-guarantees/delay/cloud-tasks';
import { hostAndPort } from 'pubsub-guarantees/environment';
import { firestoreOrder, firestoreStreams } from 'pubsub-guarantees/order/firestore';
import { firestoreOutbox } from 'pubsub-guarantees/outbox/firestore';
import { firestorePayloads } from 'pubsub-guarantees/payload/firestore';
import { pubsubClient, pubsubPublisher } from 'pubsub-guarantees/publish/pubsub';
import { receive, subscriptionWindows } from 'pubsub-guarantees/receive/pubsub';
import { firestoreLedger } from 'pubsub-guarantees/schedules/firestore';
import { memoryPublisher, virtualClock } from 'pubsub-guarantees/testing';

process.env['METADATA_SERVER_DETECTION'] = 'none';

const projectId = 'aliases';
const servers = await Promise.all([startFirestore(), startPubsub(), startCloudTasks()]);
process.env['FIRESTORE_EMULATOR_HOST'] = servers[0].address;
const firestore = new Firestore({ projectId });
const pubsub = pubsubClient({ projectId, emulatorHost: servers[1].address });
const tasks = cloudTasksClient({ projectId, emulatorHost: servers[2].address });
after(async () => {
  await Promise.all([firestore.terminate(), pubsub.close(), tasks.close()]);
  await Promise.all(servers.map((server) => server.close()));
});

test('each deprecated option is validated as the current option that replaces it', async () => {
  const value = 'bad' as never;
  const redis = new Redis({ lazyConnect: true });
  const queue = { queue: 'projects/p/locations/l/queues/q', target: { appEngine: {} } } as const;
  const handler = async () => ack();
  const calls: readonly (readonly [current: string, call: () => unknown])[] = [
    ['callTimeout', () => firestoreClaims(firestore, { timeout: value })],
    ['callTimeout', () => firestoreInbox(firestore, { timeout: value })],
    ['attemptTimeout', () => firestoreInbox(firestore, { transactionTime: value })],
    ['retention', () => firestoreLedger(firestore, { endedRetention: value })],
    ['callTimeout', () => redisClaims(redis, { timeout: value })],
    ['callTimeout', () => cloudTasksQueue(tasks, { ...queue, timeout: value })],
    ['retryTimeout', () => cloudTasksQueue(tasks, { ...queue, patience: value })],
    ['publishTimeout', () => pubsubPublisher(pubsub, { timeout: value })],
    ['handlerTimeout', () => receive(pubsub.subscription('s'), handler, { consumer: 'c', timeout: value })],
    ['callTimeout', () => subscriptionWindows(pubsub, 's', { timeout: value })],
  ];
  for (const [current, call] of calls) {
    await assert.rejects(async () => call(), { message: new RegExp(`^${current} is "bad"`) });
  }
});

test('the Redis eviction checks accept a clock as the second argument and time out on it', async () => {
  const unresponsive = {
    info: () => new Promise(() => undefined),
    config: () => new Promise(() => undefined),
  };
  for (const check of [evictionPolicy, evictionWarning]) {
    const clock = virtualClock(0);
    assert.equal(await clock.until(check(unresponsive as unknown as Redis, clock)), undefined);
    assert.equal(clock.now(), 5_000);
  }
});

test('firestoreInbox with the deprecated string option outbox: NAME stores its rows in NAME-rows', async () => {
  const store = firestoreInbox(firestore, { outbox: 'shop-outbox', timeout: '30s' });
  const publisher = memoryPublisher();
  publisher.failOn(1, 'refused');
  const handler = inbox(store, { publisher })(async () => ack('handled', [outgoing('out', { data: 'x' })]));
  const message = { id: 'm', data: Buffer.from('x'), attributes: {}, publishTime: new Date() };
  const outcome = await handler(message, contextFor(systemClock(), { consumer: 'c', log: silent }));
  assert.equal(outcome.kind, 'retry');
  assert.equal((await firestore.collection('shop-outbox-rows').get()).size, 1);
  assert.deepEqual(await publishPending(firestoreInbox(firestore), publisher), {
    published: 0,
    failed: 0,
    left: 0,
  });
});

test('deprecated exports and methods still work', async () => {
  const { signal } = new AbortController();
  assert.deepEqual(await firestorePayloads(firestore).sweep(signal), { removed: 0, failed: 0 });
  assert.deepEqual(await firestoreOutbox(firestore).troubled(10), { streams: [], rows: [] });
  assert.equal(firestoreOrder, firestoreStreams);
  assert.deepEqual([servers[1].underWay(), servers[2].underWay()], [0, 0]);
  assert.equal(hostAndPort({ HOST: 'localhost:80' }, 'HOST'), 'localhost:80');
  assert.throws(() => hostAndPort({ HOST: 'localhost' }, 'HOST'), /HOST is "localhost"; accepted: host:port/);
});
