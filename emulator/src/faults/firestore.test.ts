import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { Client, credentials } from '@grpc/grpc-js';
import { systemClock } from '../time/clock.ts';
import { firestoreDefinition } from '../edge/protos.ts';
import { testBed } from '../firestore/testing.ts';
import { createFaults } from './index.ts';

const ROOT = 'projects/test-project/databases/(default)';
const DOC = `${ROOT}/documents/orders/one`;

async function faulty(t: TestContext, ...rules: readonly object[]) {
  const faults = createFaults();
  const bed = await testBed(systemClock(), { faults });
  t.after(bed.close);
  faults.set({ rules: rules.map((rule) => ({ service: 'firestore', ...rule })) });
  const set = { writes: [{ update: { name: DOC, fields: { n: { integerValue: '1' } } } }], database: ROOT };
  const injected = () => faults.log().map(({ method, resource, n, action }) => [method, resource, n, action]);
  const exists = async () => (await bed.db.doc('orders/one').get()).exists;
  return { ...bed, faults, set, injected, exists };
}

test("a fail fault matches a commit by its first document's name, and the commit writes nothing", async (t) => {
  const { call, set, injected, exists } = await faulty(t, {
    method: 'Commit',
    resource: '*/orders/*',
    nth: 1,
    action: { type: 'fail', code: 'PERMISSION_DENIED' },
  });
  await assert.rejects(call('Commit', set), { code: 7 });
  assert.equal(await exists(), false);
  await call('Commit', set);
  assert.deepEqual(injected(), [['Commit', DOC, 1, 'fail']]);
});

test("Google's client retries a transaction after an aborted commit and after a lost reply", async (t) => {
  const { db, exists, faults } = await faulty(
    t,
    { method: 'Commit', nth: 1, action: { type: 'fail', code: 'ABORTED' } },
    { method: 'Commit', nth: 2, action: { type: 'lose-reply', code: 'ABORTED' } },
  );
  let attempts = 0;
  await db.runTransaction(async (transaction) => {
    attempts += 1;
    transaction.set(db.doc('orders/one'), { attempts });
  });
  assert.ok(await exists());
  assert.deepEqual([attempts, faults.fired()], [3, [1, 1]]);
});

for (const [when, written] of [
  ['before', false],
  ['after', true],
] as const) {
  test(`a connection-cut fault drops the connection ${when} a Firestore commit is applied`, async (t) => {
    const { call, set, exists } = await faulty(t, { method: 'Commit', action: { type: 'cut', when } });
    await assert.rejects(call('Commit', set), { code: 14 });
    assert.equal(await exists(), written);
  });
}

test('a delay fault slows a Firestore read in real time', async (t) => {
  const { exists } = await faulty(t, {
    method: 'BatchGetDocuments',
    resource: DOC,
    action: { type: 'delay', ms: 60 },
  });
  const start = performance.now();
  assert.equal(await exists(), false);
  assert.ok(performance.now() - start >= 55);
});

test('an injected failure, a lost reply and a cut connection each end a RunQuery stream with an error', async (t) => {
  const { call, db, faults } = await faulty(
    t,
    { method: 'RunQuery', nth: 1, action: { type: 'fail', code: 'INTERNAL' } },
    { method: 'RunQuery', nth: 2, action: { type: 'lose-reply', code: 'DATA_LOSS' } },
    { method: 'RunQuery', nth: 3, action: { type: 'cut', afterMessages: 2 } },
    { method: 'RunQuery', nth: 4, action: { type: 'cut' } },
  );
  await Promise.all(['a', 'b', 'c', 'd'].map((id) => db.doc(`orders/${id}`).set({ id })));
  const query = () =>
    call('RunQuery', {
      parent: `${ROOT}/documents`,
      structuredQuery: { from: [{ collectionId: 'orders' }] },
    });
  await assert.rejects(query(), { code: 13 });
  await assert.rejects(query(), { code: 15 });
  await assert.rejects(query(), { code: 14 });
  await assert.rejects(query(), { code: 14 });
  assert.equal((await query()).length, 4);
  assert.deepEqual(faults.fired(), [1, 1, 1, 1]);
});

test('a Firestore query whose reply is lost by fault injection returns an error and no documents', async (t) => {
  const { server, db } = await faulty(t, {
    method: 'RunQuery',
    action: { type: 'lose-reply', code: 'ABORTED' },
  });
  await db.doc('orders/one').set({ n: 1 });
  const { path, requestSerialize, responseDeserialize } = firestoreDefinition()['RunQuery']!;
  const client = new Client(server.address, credentials.createInsecure());
  t.after(() => client.close());
  const request = {
    parent: `${ROOT}/documents`,
    structuredQuery: { from: [{ collectionId: 'orders' }] },
  };
  const call = client.makeServerStreamRequest(path, requestSerialize, responseDeserialize, request);
  let answers = 0;
  call.on('data', () => (answers += 1));
  const error = await new Promise<{ code?: number }>((resolve) => call.once('error', resolve));
  assert.deepEqual([error.code, answers], [10, 0]);
});

test("Google's client resumes a query after an injected connection cut and returns every document", async (t) => {
  const { db, faults } = await faulty(t, {
    method: 'RunQuery',
    nth: 1,
    action: { type: 'cut', afterMessages: 2 },
  });
  await Promise.all(['a', 'b', 'c', 'd'].map((id) => db.doc(`orders/${id}`).set({ id })));
  const { docs } = await db.collection('orders').get();
  assert.deepEqual(
    docs.map(({ id }) => id),
    ['a', 'b', 'c', 'd'],
  );
  assert.deepEqual(faults.fired(), [1]);
});

test("Google's client resumes a listener after an injected connection cut and sees the latest value", async (t) => {
  const { db, injected, faults } = await faulty(t, {
    method: 'Listen',
    resource: ROOT,
    nth: 1,
    action: { type: 'cut', afterMessages: 3 },
  });
  const seen: unknown[] = [];
  const arrived = new Promise<void>((resolve, reject) => {
    const stop = db.doc('orders/one').onSnapshot((snapshot) => {
      seen.push(snapshot.get('n'));
      if (snapshot.get('n') !== 2) return;
      stop();
      resolve();
    }, reject);
  });
  await db.doc('orders/one').set({ n: 1 });
  await db.doc('orders/one').set({ n: 2 });
  await arrived;
  assert.equal(seen.at(-1), 2);
  assert.deepEqual(injected(), [['Listen', ROOT, 1, 'cut']]);
  assert.deepEqual(faults.fired(), [1]);
});

test('an injected UNIMPLEMENTED error is not counted as an unimplemented call', async (t) => {
  const { call, set, server } = await faulty(t, {
    method: 'Commit',
    action: { type: 'fail', code: 'UNIMPLEMENTED' },
  });
  await assert.rejects(call('Commit', set), { code: 12 });
  assert.deepEqual(server.unimplemented(), {});
});

test('a call to an unimplemented method is counted by method name', async (t) => {
  const { call, server } = await faulty(t);
  await assert.rejects(call('ExecutePipeline', { database: ROOT }), { code: 12 });
  assert.deepEqual(server.unimplemented(), { 'google.firestore.v1.Firestore/ExecutePipeline': 1 });
});
