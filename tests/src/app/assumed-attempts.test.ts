/** The dead-letter limit that `guarantees()` assumes if it may not read a subscription, with Google's client. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { createFaults, until } from 'pubsub-guarantees-emulator';
import { Transport } from '#shared/app/pubsub-transport.ts';
import { readSettings } from '#shared/app/settings.ts';
import { silent } from '#shared/core/log.ts';
import { retry } from '#shared/core/outcome.ts';
import { virtualClock } from '#shared/testing/index.ts';
import { testServer, topicName } from '../../../emulator/src/pubsub/test-server.ts';
import { manualClock } from '../../../emulator/src/time/manual-clock.ts';

const DENIED = {
  service: 'pubsub',
  method: 'GetSubscription',
  action: { type: 'fail', code: 'PERMISSION_DENIED' },
};

for (const [kind, existing, limit] of [
  ['that the config file created', false, 20],
  ['that existed before', true, 5],
] as const) {
  test(`a subscription ${kind} keeps a waiting message before attempt ${limit}`, async (t) => {
    t.after(() => receiver.close());
    const [clock, serverClock, faults] = [virtualClock(), manualClock(), createFaults()];
    faults.set({ rules: [DENIED] });
    const { server, pubsub, create, publish } = await testServer(t, serverClock, undefined, faults);
    await create('events', 'work', {
      retryPolicy: { minimumBackoff: { seconds: 1 }, maximumBackoff: { seconds: 1 } },
      deadLetterPolicy: { deadLetterTopic: topicName('events'), maxDeliveryAttempts: 30 },
    });
    const subscription = pubsub.subscription('work');
    t.mock.method(pubsub, 'subscription', () => subscription);
    const policyReads = t.mock.method(subscription, 'getMetadata').mock;
    const firestore = { database: 'shop', prefix: 'shop' };
    const subscribers = { work: { topic: 'events', deadLetterTopic: 'events', existing } };
    const variable = JSON.stringify({ version: 1, project: pubsub.projectId, firestore, subscribers });
    const settings = readSettings({ PUBSUB_GUARANTEES: variable }, {});
    const appClock = { ...clock, observe() {} };
    const transport = new Transport({ settings, emulators: {}, pubsub, clock: appClock, log: silent });
    // Without room to wait, a message is nacked early until that would make it a dead letter.
    const options = { consumer: 'work', concurrency: 1, maxWaiting: 0, log: silent };
    const receiver = transport.receive(
      subscription.name,
      async () => retry(new Error('busy'), '10m'),
      options,
    );
    const nacks = [];
    subscription.on('message', (message) => nacks.push(t.mock.method(message, 'nackWithResponse').mock));

    await publish('events', { data: Buffer.from('17') });
    for (let attempt = 1; attempt < 30; attempt += 1) {
      await until(() => nacks.length === attempt);
      await Promise.allSettled(policyReads.calls.map(async ({ result }) => result));
      await nextTurn();
      if (nacks.at(-1).callCount() === 0) break;
      await until(() => server.stats().outstanding === 0);
      await clock.advance(10_000);
      serverClock.advance(2_000);
    }
    assert.equal(nacks.length, limit - 1);
  });
}
