/** Retry schedules, throttles and the options of `once` from a config file, under pull and push, on a frozen clock. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { test, type TestContext } from 'node:test';
import { Redis } from 'ioredis';
import type { GuaranteesOptions } from 'pubsub-guarantees/app';
import { freePort, until } from 'pubsub-guarantees-emulator';
import { hasRedisServer } from '../support/redis-server.ts';
import { startPushStack } from './push-stack.ts';
import { open, settled, stackState } from './suite.ts';

const MINUTE_MS = 60_000;
const SERVICE = 'services: { worker: { command: node worker.ts, subscribers: [sync] } }';

type Delivery = 'pull' | 'push';

async function start(
  t: TestContext,
  delivery: Delivery,
  subscriber: string,
  options: GuaranteesOptions = {},
) {
  const usesRedis = subscriber.includes('store: redis');
  const config = `${usesRedis ? 'stores: { redis: {} }' : ''}
subscribers:
  sync: { topic: events, ${subscriber} }
${delivery === 'push' ? SERVICE : ''}
`;
  const stack = await startPushStack(config, await freePort());
  stack.become(delivery === 'push' ? 'service' : 'publisher');
  const { clock, addresses, looks } = stack.current();
  clock.freeze();
  const redis = usesRedis ? new Redis(process.env['REDIS_URL']!) : undefined;
  const app = open(t, { ...options, ...(redis && { redis }) });
  t.after(async () => {
    redis?.disconnect();
    await stack.close();
  });
  const desk = async (path: string) => (await fetch(`${addresses.control}/desk/api/v1/${path}`)).json();
  /** Moves the clock, and waits until everything that is due has been handled. */
  const advance = async (milliseconds: number): Promise<void> => {
    await clock.advance(milliseconds);
    await until(async () => (await stackState()).unacked === 0);
  };
  const nextDueMs = (): number => looks.tasks!.tasks(1)[0]!.dueMs;
  return { app, clock, advance, nextDueMs, desk, redis };
}

for (const delivery of ['pull', 'push'] as const) {
  test(`under ${delivery}, a webhook that always returns 503 is tried on its schedule, and becomes one dead letter`, async (t) => {
    const { app, clock, advance, nextDueMs, desk } = await start(
      t,
      delivery,
      'once: true, retry: { after: [1m, 10m, 1h, 6h, 1d] }',
    );
    const requestsMs: number[] = [];
    const webhook = createServer((_request, response) => {
      requestsMs.push(clock.now());
      response.writeHead(503).end();
    }).listen(0, '127.0.0.1');
    t.after(() => webhook.close());
    await once(webhook, 'listening');
    app.subscribe('sync', async () => {
      const { status } = await fetch(`http://127.0.0.1:${(webhook.address() as AddressInfo).port}`);
      throw Object.assign(new Error(`The webhook returned ${status}.`), { status });
    });
    await fetch(`${process.env['LOCAL_STACK_CONTROL']}/deployment/sweep:pause`, { method: 'POST' });
    await app.publish('events', 'paid');
    for (const [index, minutes] of [1, 10, 60, 360, 1_440].entries()) {
      await settled(1);
      await advance(requestsMs[index]! + minutes * MINUTE_MS - 1 - clock.now());
      assert.equal(requestsMs.length, index + 1, `before the delay of ${minutes} minutes has ended`);
      const remainingMs = nextDueMs() - clock.now();
      assert.ok(remainingMs <= (minutes * MINUTE_MS) / 10 + 1, 'the jitter is at most 10%');
      // A longer move would run ahead of a subscriber that pulls, and the webhook would record too late a time.
      await clock.advance(remainingMs);
      await until(() => requestsMs.length === index + 2, `a retry after ${minutes} minutes and the jitter`);
    }
    const deadLetters = async () =>
      JSON.stringify(await desk('dead-letters/list')).match(/RETRIES_EXHAUSTED/g);
    await until(async () => app.problems.includes('dead-lettered') && (await deadLetters()));
    await clock.advance(3 * 1_440 * MINUTE_MS);
    assert.deepEqual([requestsMs.length, (await stackState()).tasks], [6, 0]);
    assert.deepEqual(app.problems.slice(5), ['dead-lettered']);
    assert.equal((await deadLetters())?.length, 1);
  });

  for (const store of ['firestore', 'redis']) {
    const skip = store === 'redis' && !hasRedisServer() && 'redis-server is not installed';
    test(`under ${delivery}, a throttle in ${store} spaces each key's starts, and Desk shows its line`, {
      skip,
    }, async (t) => {
      const subscriber = `once: true, store: ${store}, throttle: { key: body:/account, limit: 6, per: 1m, burst: 2 }`;
      const { app, advance, desk, redis } = await start(t, delivery, subscriber);
      const starts = { busy: 0, quiet: 0 };
      app.subscribe(
        'sync',
        (message) => (starts[message.json<{ account: 'busy' | 'quiet' }>().account] += 1),
      );
      // The port opens after the check for eviction, and a frozen clock never retries a refused push.
      await app.ready();
      for (const account of [...Array(6).fill('busy'), 'quiet']) await app.publish('events', { account });
      await settled(4);
      assert.deepEqual(starts, { busy: 2, quiet: 1 });
      assert.equal((await redis?.keys('ps-throttle:*'))?.length, redis && 2);
      assert.match(
        (await desk('lookup?throttleKey=busy')).verdict,
        /^Waiting at sync: about 4 messages wait under the limit of 6 per 1m\. A new message would start at 20/,
      );
      for (const expected of [3, 4, 5, 6]) {
        await advance(10_000);
        assert.equal(starts.busy, expected);
      }
      assert.match((await desk('lookup?throttleKey=busy')).verdict, /no message waits/);
      assert.deepEqual(app.problems, []);
    });
  }
}

test('a throttle takes its key from a function in code, and counts each message of a batch', async (t) => {
  const subscribers = { sync: { throttle: { key: ({ data }: { data: Buffer }) => data.length } } };
  const { app, advance } = await start(t, 'pull', 'throttle: { limit: 1, per: 1m }', { subscribers });
  const handled: string[] = [];
  const batch = { maxMessages: 10, maxWait: '10ms' } as const;
  app.subscribe('sync', (messages) => handled.push(...messages.map((message) => message.text())), { batch });
  for (const body of [1, 1, 22]) await app.publish('events', body);
  await settled(1);
  assert.deepEqual(handled.toSorted(), ['1', '22']);
  await advance(MINUTE_MS);
  assert.equal(handled.length, 3);
});

test('the options of once set its retention and its outcome for different data', async (t) => {
  const { app, advance } = await start(t, 'pull', 'once: { retention: 10d, onConflict: ack }');
  const handled: unknown[] = [];
  app.subscribe('sync', (message) => handled.push(message.json()));
  for (const [attempt, days] of [9, 2, 0].entries()) {
    await app.publish('events', attempt, { dedupId: 'event-1' });
    await settled();
    await advance(days * 1_440 * MINUTE_MS);
  }
  assert.deepEqual(handled, [0, 2]);
  assert.ok(!app.problems.includes('dead-lettered'));
});

test('the warning about an ignored sequence does not advise inOrder, which a throttle excludes', async (t) => {
  const { app } = await start(t, 'pull', 'throttle: { limit: 1, per: 1m }');
  app.subscribe('sync', () => {});
  await app.publish('events', 1, { sequenceKey: 'a', sequence: 1 });
  await settled();
  assert.deepEqual(app.problems, [
    'A message asks for "inOrder" but is handled without it. A throttle keeps no order. If the attribute has a meaning of your own, change nothing.',
  ]);
});
