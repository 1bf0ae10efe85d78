import assert from 'node:assert/strict';
import { after, before, test, type TestContext } from 'node:test';
import { setTimeout as wait } from 'node:timers/promises';
import { Firestore } from '@google-cloud/firestore';
import { PubSub } from '@google-cloud/pubsub';
import { seedFrom } from '../seed/seed.ts';
import { allFree, portsIn } from './cli-fixture.ts';
import { startStack } from './stack.ts';
import type { Stack } from './stack-types.ts';

// Without this, Google's clients first try to reach a metadata server.
process.env['METADATA_SERVER_DETECTION'] = 'none';

const SEED = seedFrom({
  topics: { orders: { subscriptions: ['billing'] } },
  queues: ['emails'],
  firestore: { documents: { 'users/alice': { age: 7 } } },
});
const HOUR_MS = 3_600_000;

let stack: Stack;
before(async () => {
  stack = await startStack({ seed: SEED });
});
after(() => stack?.close());

type Answer = Readonly<{ status: number; body: Record<string, unknown> }>;

async function ask(method: string, path: string, body?: string | object, of = stack): Promise<Answer> {
  const response = await fetch(`${of.addresses.control}${path}`, {
    method,
    ...(body !== undefined && { body: typeof body === 'string' ? body : JSON.stringify(body) }),
  });
  return { status: response.status, body: (await response.json()) as Answer['body'] };
}

const v1 = (path: string): string => `/v1/projects/demo-project/${path}`;

async function publish(data: string, of = stack): Promise<void> {
  const messages = [{ data: Buffer.from(data).toString('base64') }];
  const { status, body } = await ask('POST', v1('topics/orders:publish'), { messages }, of);
  assert.equal(status, 200, JSON.stringify(body));
}

type Received = Readonly<{ ackId: string; message: { data: string } }>;

async function pull(of = stack): Promise<readonly string[]> {
  const request = { maxMessages: 100, returnImmediately: true };
  const { body } = await ask('POST', v1('subscriptions/billing:pull'), request, of);
  const received = (body['receivedMessages'] ?? []) as readonly Received[];
  return received.map(({ message }) => Buffer.from(message.data, 'base64').toString()).toSorted();
}

function pubsubClient(t: TestContext, of = stack): PubSub {
  const client = new PubSub({
    projectId: 'demo-project',
    apiEndpoint: of.addresses.pubsub,
    emulatorMode: true,
  });
  t.after(() => client.close());
  return client;
}

function firestoreClient(t: TestContext, of = stack): Firestore {
  const client = new Firestore({ projectId: 'demo-project', host: of.addresses.firestore, ssl: false });
  t.after(() => client.terminate());
  return client;
}

test('reset restores the seeded data, removes faults and resumes the clock', async (t) => {
  const firestore = firestoreClient(t);
  await publish('gone');
  await ask('POST', '/v2/projects/demo-project/locations/us-central1/queues/emails/tasks', {
    task: { httpRequest: { url: 'http://127.0.0.1:1/' }, scheduleTime: '2090-01-01T00:00:00Z' },
  });
  await pubsubClient(t).createTopic('other');
  await firestore.doc('users/alice').set({ age: 8 });
  await firestore.doc('users/bob').set({});
  stack.faults.set({
    rules: [{ service: 'pubsub', method: 'Publish', action: { type: 'fail', code: 'ABORTED' } }],
  });
  stack.clock.freeze();
  await stack.clock.advance(HOUR_MS);
  const before = stack.clock.now();
  const started = performance.now();
  await stack.reset();
  t.diagnostic(`reset: ${(performance.now() - started).toFixed(1)} ms`);
  assert.deepEqual(await pull(), []);
  const {
    pubsub,
    tasks,
    firestore: documents,
  } = stack.state() as unknown as Record<string, Record<string, number>>;
  assert.deepEqual(
    [pubsub?.['topics'], tasks?.['queues'], tasks?.['pending'], documents?.['documents']],
    [1, 1, 0, 1],
  );
  assert.equal((await firestore.doc('users/alice').get()).get('age'), 7);
  assert.equal(stack.clock.isFrozen(), false);
  assert.ok(stack.clock.now() >= before, 'the clock never goes back');
  await publish('after');
  assert.deepEqual(await pull(), ['after']);
  await stack.reset();
});

test('an unused seeded subscription expires, and reset restores it with a fresh ttl', async () => {
  await publish('unread');
  const subscriptions = () => (stack.state() as unknown as { pubsub: { subscriptions: number } }).pubsub;
  stack.clock.freeze();
  await stack.clock.runUntilIdle(400 * 24 * HOUR_MS);
  assert.equal(subscriptions().subscriptions, 1);
  await stack.clock.advance(31 * 24 * HOUR_MS);
  assert.equal(subscriptions().subscriptions, 0);
  await stack.reset();
  stack.clock.freeze();
  await stack.clock.advance(30 * 24 * HOUR_MS);
  await publish('after');
  assert.deepEqual(await pull(), ['after']);
  await stack.reset();
});

test('a second stack can load the output of GET /save and continues from the saved time', async (t) => {
  const other = await startStack();
  t.after(() => other.close());
  await stack.clock.advance(HOUR_MS);
  await publish('saved');
  const { body: saved } = await ask('GET', '/save');
  assert.equal((await ask('POST', '/load', saved, other)).status, 200);
  assert.ok(other.clock.now() - Date.now() > HOUR_MS / 2);
  assert.deepEqual(await pull(other), ['saved']);
  assert.equal((await firestoreClient(t, other).doc('users/alice').get()).get('age'), 7);
  await other.reset();
  assert.equal((other.state() as { pubsub: { topics: number } }).pubsub.topics, 0);
  await stack.reset();
});

test('POST /load rejects an invalid state with a one-line error and changes nothing', async () => {
  await publish('kept');
  const saved = stack.save();
  for (const [bad, says] of [
    ['{', /^The body is not valid JSON: /],
    [{ ...saved, version: 2 }, /^version is 2\. Expected: 1\.$/],
    [{ ...saved, now: saved.now + HOUR_MS, tasks: { bogus: 1 } }, /^tasks/],
  ] as const) {
    const { status, body } = await ask('POST', '/load', bad);
    assert.equal(status, 400);
    assert.match(String(body['error']), says);
    assert.equal(String(body['error']).includes('\n'), false);
  }
  assert.ok(stack.clock.now() < saved.now + HOUR_MS);
  assert.deepEqual(await pull(), ['kept']);
  await stack.reset();
});

test('two stacks with the same resource names have separate data, clocks and ports', async (t) => {
  const stacks = await Promise.all([startStack({ seed: SEED }), startStack({ seed: SEED })]);
  t.after(() => Promise.all(stacks.map((each) => each.close())));
  await Promise.all(
    stacks.flatMap((each, name) => [
      ...Array.from({ length: 20 }, (_, index) => publish(`${name}-${index + 10}`, each)),
      firestoreClient(t, each).doc('users/alice').set({ name }),
    ]),
  );
  for (const [name, each] of stacks.entries()) {
    const own = Array.from({ length: 20 }, (_, index) => `${name}-${index + 10}`);
    assert.deepEqual(await pull(each), own);
    assert.equal((await firestoreClient(t, each).doc('users/alice').get()).get('name'), name);
  }
  await stacks[0].clock.advance(HOUR_MS);
  assert.ok(Math.abs(stacks[1].clock.now() - Date.now()) < HOUR_MS / 2);
  const ports = stacks.map(({ addresses }) => portsIn(addresses));
  assert.equal(new Set(ports.flat()).size, 8);
  await stacks[0].close();
  await allFree(ports[0] ?? []);
  await publish('still', stacks[1]);
});

test("a fault set over HTTP fails a real client's call and appears in GET /log", async (t) => {
  const client = pubsubClient(t);
  const action = { type: 'fail', code: 'PERMISSION_DENIED', message: 'on request' };
  const plan = { rules: [{ service: 'pubsub', method: 'Publish', nth: [1], action }] };
  assert.equal((await ask('POST', '/faults', plan)).status, 200);
  await assert.rejects(client.topic('orders').publishMessage({ data: Buffer.from('a') }), { code: 7 });
  await client.topic('orders').publishMessage({ data: Buffer.from('b') });
  assert.equal(stack.state().faults, 1);
  const { body } = await ask('GET', '/log');
  const [record] = body['records'] as readonly { method: string; n: number }[];
  assert.deepEqual([record?.method, record?.n], ['Publish', 1]);
  const refused = await ask('POST', '/faults', { rules: [{ service: 'redis' }] });
  assert.equal(refused.status, 400);
  await stack.reset();
  assert.equal(stack.state().faults, 0);
});

test('GET /state counts unimplemented gRPC calls by method name', async (t) => {
  const client = pubsubClient(t);
  const bigqueryConfig = { table: 'p.d.t' };
  await assert.rejects(client.topic('orders').createSubscription('to-bigquery', { bigqueryConfig }), {
    code: 12,
  });
  const { body } = await ask('GET', '/state');
  const { pubsub } = body['unimplemented'] as { pubsub: Record<string, number> };
  assert.equal(pubsub['google.pubsub.v1.Subscriber/CreateSubscription'], 1);
});

test('GET /state counts unimplemented REST calls by route, ignoring resource names', async () => {
  const project = '/v1/projects/demo-project';
  for (const path of ['/topics/a/tags', '/topics/b/tags', '/databases/(default)/operations']) {
    assert.equal((await ask('GET', `${project}${path}`)).status, 501);
  }
  await ask('PUT', `${project}/topics/c/tags`, {});
  const { body } = await ask('GET', '/state');
  const { pubsub, firestore } = body['unimplemented'] as Record<string, Record<string, number>>;
  const counted = Object.entries({ ...pubsub, ...firestore }).filter(([name]) => name.includes('/v1/'));
  assert.deepEqual(Object.fromEntries(counted), {
    'GET /v1/projects/…/topics/…/tags': 2,
    'GET /v1/projects/…/databases/…/operations': 1,
    'PUT /v1/projects/…/topics/…/tags': 1,
  });
});

test('reset immediately ends a simulated Pub/Sub outage and restores the initial state', async () => {
  await stack.faults.restart('pubsub', { state: 'lost', downMs: 3_600_000 });
  for (let turn = 0; turn < 5; turn++) {
    assert.equal((await ask('POST', v1('subscriptions/billing:pull'), { maxMessages: 1 })).status, 503);
  }
  await stack.reset();
  assert.equal(stack.state().clock.nextDueMs, undefined, 'nothing comes of the old time');
  await publish('back');
  assert.deepEqual(await pull(), ['back']);
});

test('the control API rejects unknown paths, wrong methods and invalid bodies with a JSON error', async () => {
  const refusals = await Promise.all([
    ask('GET', '/bogus'),
    ask('PUT', '/state', ''),
    ask('GET', '/reset'),
    ask('POST', '/save', ''),
    ask('PUT', '/faults', ''),
    ask('POST', '/clock/advance', '{'),
    ask('POST', '/faults', '{'),
    ask('POST', '/reset/now', 'x'.repeat(17 * 1024 * 1024)),
  ]);
  assert.deepEqual(
    refusals.map(({ status }) => status),
    [404, 405, 405, 405, 405, 400, 400, 413],
  );
  for (const { body } of refusals) assert.equal(typeof body['error'], 'string');
});

test('the control API sets no keep-alive timeout on idle connections', async () => {
  const response = await fetch(`${stack.addresses.control}/healthz`);
  await response.text();
  // Node would advertise its idle timeout in this header.
  assert.equal(response.headers.get('keep-alive'), null);
});

test('startStack starts only the selected services and types its addresses accordingly', async (t) => {
  const only = await startStack({ services: ['tasks'] });
  t.after(() => only.close());
  assert.deepEqual(Object.keys(only.addresses).toSorted(), ['control', 'project', 'tasks']);
  // @ts-expect-error there is no Pub/Sub
  assert.equal(only.addresses.pubsub, undefined);
  const answer = await fetch(`${only.addresses.control}${v1('topics/a:publish')}`, { method: 'POST' });
  assert.equal(answer.status, 404);
  const plan = {
    rules: [{ service: 'pubsub', method: 'Publish', action: { type: 'fail', code: 'ABORTED' } }],
  };
  assert.throws(
    () => only.faults.set(plan),
    /rules\[0\]\.service is "pubsub", which this stack does not run/,
  );
});

test('reset makes a clock.advance() call in progress reject and resumes real time', async () => {
  await ask('POST', '/v2/projects/demo-project/locations/us-central1/queues/emails/tasks', {
    task: { httpRequest: { url: 'http://127.0.0.1:1/' } },
  });
  const move = stack.clock.advance(1_000 * HOUR_MS).then(
    () => 'made',
    () => 'ended',
  );
  await wait(5);
  await stack.reset();
  assert.equal(await move, 'ended');
  const now = stack.clock.now();
  await wait(20);
  assert.ok(stack.clock.now() > now, 'in real time again');
});

test('startStack rejects invalid options with a one-line error', async () => {
  const services = ['redis'] as unknown as readonly ['pubsub'];
  await assert.rejects(
    startStack({ services }),
    /^Error: services is \["redis"\]\. Expected: one or more of pubsub/,
  );
  await assert.rejects(
    startStack({ ports: { pubsub: 70_000 } }),
    /^Error: The pubsub port is 70000\. Expected/,
  );
  await assert.rejects(startStack({ seed: SEED, state: {} }), /^Error: seed and state cannot be combined/);
  await assert.rejects(startStack({ state: {} }), /^StateError: version is undefined\. Expected: 1\.$/);
  await assert.rejects(startStack({ faults: { rules: 5 } }), /rules is 5/);
  await assert.rejects(
    startStack({ external: { pubsub: 'x' } }),
    /^Error: The address of Pub\/Sub is "x"\. Expected/,
  );
  await assert.rejects(
    startStack({ external: { pubsub: '127.0.0.1:1' } }),
    /Could not connect to the Pub\/Sub emulator at 127/,
  );
});

test('saveAsText returns the state at the time of the call, even if it changes during reading', async () => {
  await stack.reset();
  stack.clock.freeze();
  const queue = 'projects/demo-project/locations/us-central1/queues/emails';
  const task = { name: `${queue}/tasks/t`, httpRequest: { url: 'http://127.0.0.1:1/' } };
  await ask('POST', `/v2/${queue}:pause`);
  await ask('POST', `/v2/${queue}/tasks`, { task });
  await publish('waits');
  const [whole, pieces] = [stack.save(), stack.saveAsText()];
  await pull();
  await ask('POST', `/v2/${task.name}:run`);
  await ask('DELETE', v1('databases/(default)/documents/users/alice'));
  await stack.clock.advance(60_000);
  assert.match(JSON.stringify(stack.save()), /"failures":1.*"documents":\[\].*"dispatchCount":1/);
  assert.deepEqual(JSON.parse([...pieces].join('')), whole);
  await stack.reset();
});

test('a reset that is requested during a long load runs after the load', async () => {
  const before = stack.documents();
  const [name, createTime] = ['projects/demo-project/databases/(default)', '2020-01-01T00:00:00Z'];
  const documents = Array.from({ length: 5_000 }, (_, i) => ({
    name: `${name}/documents/rows/${i}`,
    createTime,
    updateTime: createTime,
  }));
  await Promise.all([
    stack.load({ version: 1, now: 0, firestore: { databases: [{ name, documents }] } }),
    stack.reset(),
  ]);
  assert.deepEqual(Object.keys(stack.documents()), Object.keys(before));
});

test('a portBase of 0 picks free ports instead of counting up from 0', async (t) => {
  const started = await startStack({ portBase: 0 });
  t.after(() => started.close());
  const { pubsub, firestore, control } = started.addresses;
  const ports = [pubsub, firestore, control].map((address) => Number(address.split(':').at(-1)));
  assert.ok(Math.min(...ports) > 1_023, String(ports));
});
