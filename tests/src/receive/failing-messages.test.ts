/** Failed messages whose backoff would occupy a handler's slot, with Google's client. */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { Message } from '@google-cloud/pubsub';
import { createFaults, until } from 'pubsub-guarantees-emulator';
import type { Duration } from '#shared/core/duration.ts';
import { silent } from '#shared/core/log.ts';
import { ack, retry } from '#shared/core/outcome.ts';
import { createNackBackoff } from '#shared/receive/nack-backoff.ts';
import { receive } from '#shared/receive/pubsub.ts';
import { virtualClock } from '#shared/testing/index.ts';
import { manualClock } from '../../../emulator/src/time/manual-clock.ts';
import { testServer, topicName } from '../../../emulator/src/pubsub/test-server.ts';

const retryPolicy = { minimumBackoff: { seconds: 1 }, maximumBackoff: { seconds: 1 } };
const deadLetterPolicy = { deadLetterTopic: topicName('events'), maxDeliveryAttempts: 20 };

type Setting = Readonly<{
  policies?: Record<string, object>;
  delay?: Duration;
  min?: Duration;
  maxWaiting?: number;
  rules?: readonly object[];
}>;

/** A backoff ends only if the test advances the receiver's clock. */
async function setUp(
  t: TestContext,
  { policies = { retryPolicy }, delay, min, maxWaiting = 0, rules = [] }: Setting = {},
) {
  t.after(() => receiver.close());
  const [clock, serverClock, faults] = [virtualClock(), manualClock(), createFaults()];
  faults.set({ rules });
  const { server, pubsub, create, publish } = await testServer(t, serverClock, undefined, faults);
  await create('events', 'work', policies);
  const subscription = pubsub.subscription('work');
  const policyReads = t.mock.method(subscription, 'getMetadata').mock;
  const warnings: string[] = [];
  const receiver = receive(
    subscription,
    async ({ data }) => (String(data) === 'healthy' ? ack() : retry(new Error('no such row'), delay)),
    {
      consumer: 'work',
      concurrency: 2,
      ...(min && { retry: { min } }),
      maxWaiting,
      clock,
      log: {
        ...silent,
        warn: (text, fields) => void (fields?.['event'] === 'config_warning' && warnings.push(text)),
      },
    },
  );
  const deliveries: { callCount(): number }[] = [];
  subscription.on('message', (message: Message) =>
    deliveries.push(t.mock.method(message, 'nackWithResponse').mock),
  );
  const deliverBy = async (cause: () => Promise<unknown>): Promise<void> => {
    const count = deliveries.length;
    await cause();
    await until(() => deliveries.length > count);
    await Promise.allSettled(policyReads.calls.map(async ({ result }) => result));
    await nextTurn();
  };
  return {
    warnings,
    nacks: () => deliveries.filter((nack) => nack.callCount() > 0).length,
    send: (text: string) => deliverBy(() => publish('events', { data: Buffer.from(text) })),
    /** Ends both backoffs of the failed message, so that it fails again. */
    redeliver: () =>
      deliverBy(async () => {
        await clock.advance(5_000);
        await until(() => server.stats().outstanding === 0);
        serverClock.advance(2_000);
      }),
  };
}

test('a failed message leaves its slot at once if other messages succeed under a retry policy', async (t) => {
  const { send, redeliver, nacks, warnings } = await setUp(t);
  await send('failing');
  assert.equal(nacks(), 0);
  await send('healthy');
  assert.equal(nacks(), 1);
  await redeliver();
  assert.equal(nacks(), 2);
  assert.deepEqual(warnings, []);
});

test('a failed message keeps its slot during an outage that follows a success', async (t) => {
  const { send, redeliver, nacks } = await setUp(t);
  await send('healthy');
  await send('failing');
  await redeliver();
  assert.equal(nacks(), 1);
});

test('an isolated failure becomes part of an outage when three new messages fail in a row', () => {
  const backoff = createNackBackoff({}, Infinity);
  const isIsolatedAfter = (id) => {
    backoff.failed(id, retry(new Error('no such row')), Infinity);
    return backoff.isIsolatedFailure('old');
  };
  isIsolatedAfter('old');
  backoff.forget('healthy');
  assert.deepEqual(['old', 'a', 'a', 'b', 'c'].map(isIsolatedAfter), [true, true, true, true, false]);
});

const DENIED = {
  service: 'pubsub',
  method: 'GetSubscription',
  action: { type: 'fail', code: 'PERMISSION_DENIED' },
};

for (const [condition, setting] of Object.entries<Setting>({
  'the subscription has no retry policy': { policies: {} },
  'the subscription has a dead-letter policy': { policies: { retryPolicy, deadLetterPolicy } },
  'the policies cannot be read': { rules: [DENIED] },
  'the handler requested a delay': { delay: '2s' },
  'retry.min exceeds the retry policy': { min: '2s' },
  'its wait needs no slot': { maxWaiting: 1 },
})) {
  test(`a failed message among healthy messages keeps its backoff if ${condition}`, async (t) => {
    const { send, redeliver, nacks } = await setUp(t, setting);
    await send('failing');
    await send('healthy');
    assert.equal(nacks(), 0);
    await redeliver();
    assert.equal(nacks(), 1);
  });
}

test('failed messages that occupy slots under a dead-letter policy cause one warning', async (t) => {
  const { send, redeliver, warnings } = await setUp(t, { policies: { retryPolicy, deadLetterPolicy } });
  await send('failing');
  await send('healthy');
  await redeliver();
  await redeliver();
  assert.equal(warnings.length, 1);
  assert.match(warnings[0], /dead-letter policy.*100 delivery attempts.*set "retry"/);
});
