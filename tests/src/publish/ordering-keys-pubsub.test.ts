/**
 * Tests native ordering keys with Google's client, against a local server whose publishes fail. If publishers retry
 * until each message is confirmed, a key's messages arrive in order and other keys do not wait.
 */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import { PubSub, v1 } from '@google-cloud/pubsub';
import { createFaults, type FaultRule, startPubsub, systemClock } from 'pubsub-guarantees-emulator';
import { turnsDuring } from '../../../emulator/src/cpu-time.ts';
import { pubsubPublisher, type PubsubPublisherOptions } from '#shared/publish/pubsub.ts';

process.env['METADATA_SERVER_DETECTION'] = 'none';

async function setUp(
  t: TestContext,
  rules: readonly Pick<FaultRule, 'nth' | 'action'>[],
  options: PubsubPublisherOptions = {},
) {
  const faults = createFaults();
  const server = await startPubsub({ clock: systemClock(), faults });
  const client = new PubSub({ apiEndpoint: server.address, projectId: 'test-project' });
  const config = await client.getClientConfig();
  const subscriber = new v1.SubscriberClient(config as ConstructorParameters<typeof v1.SubscriberClient>[0]);
  const publisher = pubsubPublisher(client, options);
  t.after(async () => {
    await publisher.close();
    await subscriber.close();
    await client.close();
    await server.close();
  });
  const [topic] = await client.createTopic('topic-1');
  await client.createSubscription('topic-1', 'sub-1', { enableMessageOrdering: true });

  const send = (key: string, number: number): Promise<string> =>
    publisher.publish({
      topic: 'topic-1',
      data: Buffer.from(`${key} ${number}`),
      attributes: {},
      orderingKey: key,
    });
  /** Retries a publish immediately until it is confirmed. */
  const insist = async (key: string, number: number): Promise<void> => {
    for (let attempt = 0; attempt < 20; attempt += 1) {
      const isOut = await send(key, number).then(
        () => true,
        () => false,
      );
      if (isOut) return;
    }
    throw new Error(`${key} ${number} was never taken`);
  };
  /** Pulls all messages and returns each key's numbers in delivery order. */
  const received = async (): Promise<Map<string, number[]>> => {
    const subscription = 'projects/test-project/subscriptions/sub-1';
    const byKey = new Map<string, number[]>();
    for (let pull = 0; pull < 200; pull += 1) {
      const [{ receivedMessages }] = await subscriber.pull({
        subscription,
        maxMessages: 1_000,
        returnImmediately: true,
      });
      const messages = receivedMessages ?? [];
      if (messages.length === 0) break;
      for (const { message } of messages) {
        const [key = '', number] = Buffer.from(message?.data as Uint8Array)
          .toString()
          .split(' ');
        byKey.set(key, [...(byKey.get(key) ?? []), Number(number)]);
      }
      await subscriber.acknowledge({ subscription, ackIds: messages.map(({ ackId }) => ackId ?? '') });
    }
    byKey.delete('warm');
    return byKey;
  };
  await insist('warm', 0);
  const all = rules.map((rule) => ({ service: 'pubsub', method: 'Publish', resource: topic.name, ...rule }));
  faults.set({ rules: all });
  return { send, insist, received, faults };
}

const numbers = (count: number): number[] => Array.from({ length: count }, (_, index) => index + 1);

test('failed publishes and lost replies do not change the order within a key', async (t) => {
  // Google's client does not retry these codes, so the caller sees each error.
  const { insist, received, faults } = await setUp(
    t,
    [
      { nth: [1, 4, 5, 11, 17], action: { type: 'fail', code: 'PERMISSION_DENIED' } },
      { nth: [3, 9, 14, 20], action: { type: 'lose-reply', code: 'PERMISSION_DENIED' } },
      { nth: [7], action: { type: 'delay', ms: 50 } },
    ],
    { batchMessages: 7 },
  );
  const keys = ['a', 'b', 'c', 'd'];
  const count = 60;
  const work: Promise<void>[] = [];
  for (const number of numbers(count)) {
    for (const key of keys) work.push(insist(key, number));
    if (number % 15 === 0) await pause(5);
  }
  await Promise.all(work);
  assert.ok(faults.log().length >= 9, `${faults.log().length} publishes were disturbed`);
  const byKey = await received();
  let copies = 0;
  for (const key of keys) {
    const seen = byKey.get(key) ?? [];
    assert.deepEqual([...new Set(seen)], numbers(count), `${key}: ${seen.join(' ')}`);
    copies += seen.length - count;
  }
  assert.ok(copies >= 1, 'a lost reply makes copies, which have the order of their first ones');
});

test('a hung publish fails the later publishes of its key but does not delay other keys', async (t) => {
  // Repeats the test if this process was starved of CPU for a whole publish timeout, because the other keys' publishes
  // then time out too.
  for (let isTimely = false, left = 20; !isTimely; left -= 1) {
    assert.ok(left > 0, 'other keys are free within the timeout in one of twenty tries');
    const { send, insist, received } = await setUp(t, [{ nth: [1], action: { type: 'delay', ms: 3_000 } }], {
      publishTimeout: '1s',
    });
    const began = performance.now();
    const answers = [1, 2].map((number) => send('stuck', number).catch((error: unknown) => error));
    await pause(20);
    const behind = send('stuck', 3).catch((error: unknown) => error);
    const free = () => Promise.allSettled(numbers(20).map((number) => insist('free', number)));
    assert.ok((await turnsDuring(free)) < 900, 'other keys are free');
    isTimely = performance.now() - began < 1_000;
    if (!isTimely) continue;
    const codes = await Promise.all([...answers, behind]);
    for (const error of codes) assert.match(String((error as { code?: string }).code), /^PUBLISH_/);
    for (const number of [1, 2, 3]) await insist('stuck', number);
    await pause(3_000);
    const byKey = await received();
    const stuck = byKey.get('stuck') ?? [];
    assert.deepEqual([...new Set(stuck)], [1, 2, 3], stuck.join(' '));
    assert.deepEqual(byKey.get('free'), numbers(20));
  }
});
