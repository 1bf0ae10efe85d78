import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { restError } from '../edge/rest-error.ts';
import { testBed } from '../firestore/testing.ts';
import { systemClock } from '../time/clock.ts';
import { createFaults } from './index.ts';

async function failingFirestore(t: TestContext, rule: object = {}) {
  const faults = createFaults();
  const { db, call, close } = await testBed(systemClock(), { faults });
  t.after(close);
  faults.set({ rules: [{ service: 'firestore', action: { type: 'fail' }, ...rule }] });
  const commit = () => call('Commit', { database: 'projects/test-project/databases/(default)' });
  return { db, commit, faults };
}

test("while time is skipped, Google's client makes one attempt for each call of an outage", async (t) => {
  const { db, faults } = await failingFirestore(t);
  const order = db.doc('orders/one');
  const calls = [
    () => order.set({}),
    () => order.get(),
    () => db.collection('orders').get(),
    () => db.runTransaction((transaction) => transaction.get(order)),
  ];
  for (const call of calls)
    await assert.rejects(faults.whileSkippingTime<unknown>(call), { code: 503, message: /UNAVAILABLE/ });
  assert.deepEqual(faults.fired(), [calls.length]);
});

test('in real time, an outage has the status of its rule', async (t) => {
  const { commit, faults } = await failingFirestore(t);
  await assert.rejects(faults.whileSkippingTime(commit));
  await assert.rejects(commit(), { code: 14 });
});

test("a REST client gets the status of an outage's rule", async (t) => {
  const { commit, faults } = await failingFirestore(t);
  const { status, body } = restError(await faults.whileSkippingTime(commit).catch((error: unknown) => error));
  assert.deepEqual([status, body.error.status], [503, 'UNAVAILABLE']);
});

for (const limit of [{ nth: 1 }, { times: 1 }]) {
  test(`while time is skipped, the client still retries a rule with ${Object.keys(limit).join()}`, async (t) => {
    const { db, faults } = await failingFirestore(t, limit);
    await faults.whileSkippingTime(() => db.doc('orders/one').set({}));
    assert.deepEqual(faults.fired(), [1]);
  });
}
