import assert from 'node:assert/strict';
import { connect } from 'node:net';
import { type TestContext, test } from 'node:test';
import { systemClock } from '../time/clock.ts';
import { startFixture } from '../cloud-tasks/fixture.ts';
import { testBed } from '../firestore/testing.ts';
import { manualClock } from '../time/manual-clock.ts';
import { testServer, texts, until } from '../pubsub/test-server.ts';
import { createFaults } from './index.ts';

/**
 * Returns whether the port accepts connections. The kernel accepts or refuses them immediately, even if the server
 * process is busy.
 */
const listens = (port: number): Promise<boolean> =>
  new Promise((resolve) => {
    const socket = connect(port, '127.0.0.1');
    const answer = (yes: boolean) => (): void => {
      socket.destroy();
      resolve(yes);
    };
    socket.once('connect', answer(true)).once('error', answer(false));
  });

/** Starts a server with a topic and a subscription, and connects Google's publisher and subscriber. */
async function talking(t: TestContext) {
  const faults = createFaults();
  const server = await testServer(t, systemClock(), undefined, faults);
  await server.create('orders', 'work');
  const topic = server.pubsub.topic('orders');
  const subscription = server.pubsub.subscription('work', { streamingOptions: { maxStreams: 1 } });
  const got: string[] = [];
  const errors: unknown[] = [];
  subscription.on('message', (message) => {
    got.push(message.data.toString());
    message.ack();
  });
  subscription.on('error', (error) => errors.push(error));
  const publish = (text: string) => topic.publishMessage({ data: Buffer.from(text) });
  await publish('before');
  await until(() => got.length === 1);
  return {
    ...server,
    faults,
    publish,
    got,
    errors,
    stop: () => subscription.close(),
    open: () => subscription.open(),
  };
}

test("Google's publisher and subscriber keep working after a restart that keeps the state", async (t) => {
  const { faults, publish, got, errors, server, stop } = await talking(t);
  await faults.restart('pubsub', { state: 'kept', downMs: 0 });
  await publish('after');
  await until(() => got.includes('after'));
  await stop();
  assert.deepEqual(errors, []);
  assert.deepEqual([server.stats().topics, server.stats().subscriptions], [1, 1]);
  assert.equal(faults.log()[0]?.method, 'restart');
});

test('after a restart that loses the state, clients work again once the resources are recreated', async (t) => {
  const { faults, publish, got, errors, create, server, stop, open } = await talking(t);
  await faults.restart('pubsub', { state: 'lost', downMs: 0 });
  assert.equal(server.stats().topics, 0);
  await assert.rejects(publish('nowhere'), { code: 5 });
  await until(() => errors.length > 0);
  assert.equal(
    (errors[0] as { code?: number }).code,
    5,
    'the subscriber hears that its subscription is gone',
  );
  await create('orders', 'work');
  open();
  await publish('after');
  await until(() => got.includes('after'));
  await stop();
  assert.deepEqual(got, ['before', 'after']);
});

test("Google's client retries a publish that an injected Pub/Sub restart interrupts", async (t) => {
  const { faults, publish, got, stop } = await talking(t);
  faults.set({
    rules: [{ service: 'pubsub', method: 'Publish', nth: 2, action: { type: 'restart', state: 'kept' } }],
  });
  for (const text of ['1', '2', '3']) await publish(text);
  await until(() => ['1', '2', '3'].every((text) => got.includes(text)));
  await stop();
  assert.deepEqual(faults.fired(), [1]);
});

test('a simulated restart closes the Pub/Sub port for downMs, and messages are delivered afterwards', async (t) => {
  const clock = manualClock();
  const faults = createFaults();
  const { create, publish, pull, ack, server } = await testServer(t, clock, undefined, faults);
  await create('orders', 'work', { ackDeadlineSeconds: 60 });
  await publish('orders', { data: Buffer.from('a') }, { data: Buffer.from('b') });
  const [first] = await pull('work', 1);
  await faults.restart('pubsub', { state: 'kept', downMs: 5_000 });
  assert.equal(await listens(server.port), false);
  await assert.rejects(
    faults.restart('pubsub', { state: 'kept', downMs: 0 }),
    /service is "pubsub", which is down/,
  );
  clock.advance(4_999);
  assert.equal(await listens(server.port), false);
  clock.advance(1);
  await until(() => server.stats().backlog > 0);
  await ack('work', first!);
  clock.advance(60_000);
  // A lease may not survive a restart, so the acknowledged message may also be redelivered.
  assert.match(texts(await pull('work')), /b/);
  assert.equal(await listens(server.port), true);
});

test('while a server is down, save() reads and load() replaces the data that it will restart with', async (t) => {
  const clock = manualClock();
  const faults = createFaults();
  const { create, server } = await testServer(t, clock, undefined, faults);
  const empty = server.save();
  await create('orders', 'work');
  const full = server.save();
  await faults.restart('pubsub', { state: 'kept', downMs: 1_000 });
  assert.deepEqual([server.save(), server.stats().topics], [full, 0]);
  server.load(empty);
  clock.advance(1_000);
  await until(() => server.stats().topics === 0);
  assert.equal(await listens(server.port), true);
  await faults.restart('pubsub', { state: 'lost', downMs: 1_000 });
  server.load(full);
  assert.throws(() => server.load({ topics: 1 }));
  assert.equal(server.stats().topics, 0);
  clock.advance(1_000);
  assert.equal(server.stats().topics, 1);
});

test('a server that is closed during an outage does not come back up', async (t) => {
  const clock = manualClock();
  const faults = createFaults();
  const { server } = await testServer(t, clock, undefined, faults);
  await faults.restart('pubsub', { state: 'lost', downMs: 1_000 });
  await server.close();
  clock.advance(1_000);
  assert.equal(await listens(server.port), false);
  await assert.rejects(
    faults.restart('pubsub', { state: 'kept', downMs: 0 }),
    /which this stack does not run/,
  );
});

test("Google's Firestore client and listener recover after restarts that keep or discard the documents", async (t) => {
  const faults = createFaults();
  const bed = await testBed(systemClock(), { faults });
  const doc = bed.db.doc('orders/one');
  const seen: unknown[] = [];
  const stop = doc.onSnapshot((snapshot) => seen.push(snapshot.get('n')));
  t.after(async () => {
    stop();
    await bed.close();
  });
  await doc.set({ n: 1 });
  await until(() => seen.includes(1));
  await faults.restart('firestore', { state: 'kept', downMs: 0 });
  assert.equal((await doc.get()).get('n'), 1);
  await doc.set({ n: 2 });
  await until(() => seen.includes(2));
  await faults.restart('firestore', { state: 'lost', downMs: 0 });
  assert.equal((await doc.get()).exists, false);
  // Waits for the listener, because terminating the client while it reconnects causes an unhandled rejection.
  await until(() => seen.at(-1) === undefined);
});

test('a task survives a Cloud Tasks restart with state "kept", and its queue is gone with state "lost"', async (t) => {
  const faults = createFaults();
  const fixture = await startFixture({ faults });
  t.after(fixture.close);
  const { client, parent, queue, target, clock, tasks } = fixture;
  await client.createQueue({ parent, queue: { name: queue } });
  const scheduleTime = { seconds: clock.now() / 1000 + 60 };
  const task = { httpRequest: { url: `${target.url}/late` }, scheduleTime };
  await client.createTask({ parent: queue, task });
  await faults.restart('tasks', { state: 'kept', downMs: 30_000 });
  const list = () => tasks.rest('GET', `/v2/${queue}`, '', Buffer.alloc(0)).then((answer) => answer?.status);
  assert.equal(await list(), 503, 'its REST form is down as well');
  clock.advance(30_000);
  await until(() => tasks.stats().queues === 1, 'it is up again');
  assert.equal((await client.getQueue({ name: queue }))[0].name, queue);
  clock.advance(30_000);
  await until(() => target.received.length === 1, 'the task is dispatched');
  await faults.restart('tasks', { state: 'lost', downMs: 0 });
  assert.equal(await list(), 404);
});
