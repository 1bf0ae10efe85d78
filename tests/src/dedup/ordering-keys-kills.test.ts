/** Two instances of a `dedup` function share one ordered subscription. Redis's leases need real time. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { describe, test, type TestContext } from 'node:test';
import { freePort, until } from 'pubsub-guarantees-emulator';
import { byDepth, SEED } from '#shared/fixtures/depth.ts';
import type { DevStack } from '../../../emulator/src/commands/dev/stack.ts';
import { createFunctionHostChild } from '../../../emulator/src/stack/toolkit/children.ts';
import { startProxy } from '../support/proxy.ts';
import { hasRedisServer, startRedis } from '../support/redis-server.ts';
import { startOrderedDedup, textsOf } from './ordering-keys.ts';

const KEYS = Array.from({ length: 20 }, (_, index) => `account-${index}`);
/** Each round has one kill. */
const ROUNDS = byDepth(2, 10);
const MESSAGES_PER_ROUND = 6;

const OUTPUT = { service: 'pubsub', method: 'Publish', resource: '*/topics/unique' };
const PUBSUB_FAULTS = [
  // Google's client does not retry this code, so the push fails.
  { ...OUTPUT, share: 0.05, action: { type: 'fail', code: 'PERMISSION_DENIED' } },
  { ...OUTPUT, share: 0.05, action: { type: 'lose-reply' } },
  ...['duplicate', 'lose-reply'].map((type) => ({
    service: 'pubsub',
    method: 'push',
    share: 0.05,
    action: { type },
  })),
];
const FIRESTORE_FAULTS = ['fail', 'lose-reply'].map((type) => ({
  service: 'firestore',
  method: '*',
  share: 0.04,
  action: { type },
}));

type Instance = {
  readonly url: string;
  readonly process: Readonly<{ kill(): Promise<void>; start(): Promise<void> }>;
  isReady: boolean;
  inFlight: number;
};

/** Returns the stack's own instance, and a second instance with the same variables. */
async function startInstances(t: TestContext, stack: DevStack): Promise<Instance[]> {
  const url = `http://127.0.0.1:${await freePort()}`;
  const { REDIS_URL } = stack.environment;
  const functions = stack.topology.functions.map((each) => ({
    ...each,
    variables: { ...each.variables, ...(REDIS_URL && { REDIS_URL }) },
  }));
  const second = createFunctionHostChild({
    topology: { ...stack.topology, functions, deskSubscriptions: [] },
    urls: { ...stack.urls(), functions: { entries: url } },
    addresses: stack.addresses,
    log: () => {},
    outcomes: false,
  });
  t.after(second.kill);
  await second.start();
  return [
    { url: stack.addresses.functions['entries']!, process: stack.functions, isReady: true, inFlight: 0 },
    { url, process: second, isReady: true, inFlight: 0 },
  ];
}

/** Sends pushes to the ready instances in turn, and adds two faults that a fault plan lacks. Resolves to its URL. */
async function startLoadBalancer(t: TestContext, instances: readonly Instance[]): Promise<string> {
  const acknowledged: string[] = [];
  let [turn, pushes] = [0, 0];
  async function send(body: string): Promise<number> {
    const ready = instances.filter(({ isReady }) => isReady);
    const instance = ready[turn++ % ready.length]!;
    instance.inFlight += 1;
    try {
      const headers = { 'content-type': 'application/json' };
      const response = await fetch(instance.url, { method: 'POST', headers, body });
      await response.text();
      if (response.ok) acknowledged.push(body);
      return response.status;
    } catch {
      return 502;
    } finally {
      instance.inFlight -= 1;
    }
  }
  async function route(body: string): Promise<number> {
    const number = ++pushes;
    // Pub/Sub can redeliver an acknowledged message, and can time out a push that is still running.
    if (number % 23 === 0) await send(acknowledged.at(-2 * KEYS.length) ?? body);
    const status = send(body);
    return number % 37 === 0 ? 504 : status;
  }
  const server = createServer((request, response) => {
    text(request)
      .then(route)
      .then(
        (status) => response.writeHead(status).end(),
        () => response.destroy(),
      );
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** Also shortens the backoff, because the deployed ten seconds would only make the run longer. */
async function redirectPushes({ addresses, topology }: DevStack, pushEndpoint: string): Promise<void> {
  const name = `projects/${addresses.project}/subscriptions/${topology.functions[0]?.subscription}`;
  const retryPolicy = { minimumBackoff: '0.3s', maximumBackoff: '1s' };
  const response = await fetch(`${addresses.control}/v1/${name}`, {
    method: 'PATCH',
    body: JSON.stringify({
      subscription: { pushConfig: { pushEndpoint }, retryPolicy },
      updateMask: 'pushConfig,retryPolicy',
    }),
  });
  assert.ok(response.ok, await response.text());
}

async function killDuringPush(instance: Instance): Promise<void> {
  await until(() => instance.inFlight > 0, 'the instance is handling a push', 1);
  instance.isReady = false;
  await instance.process.kill();
  await instance.process.start();
  instance.isReady = true;
}

/** A copy may arrive behind later messages, so this checks only the order of first arrivals. */
async function assertOrderThroughKills(
  t: TestContext,
  rules: readonly object[],
  redisUrl?: string,
): Promise<void> {
  const { stack, publish, receive } = await startOrderedDedup(t, redisUrl);
  const instances = await startInstances(t, stack);
  await redirectPushes(stack, await startLoadBalancer(t, instances));
  stack.faults.set({ seed: SEED, rules });
  const published: number[] = [];
  for (let round = 0; round < ROUNDS; round++) {
    const numbers = Array.from({ length: MESSAGES_PER_ROUND }, (_, index) => published.length + index + 1);
    await Promise.all(KEYS.map((key) => publish(key, [...numbers.slice(0, 2), ...numbers])));
    await receive(KEYS.length * (published.length + 1));
    await killDuringPush(instances[round % 2]!);
    published.push(...numbers);
  }
  const received = await receive(KEYS.length * published.length);
  const firstArrivals = [...new Set(received)];
  for (const key of KEYS)
    assert.deepEqual(
      firstArrivals.filter((each) => each.startsWith(`${key}:`)),
      textsOf(key, published),
    );
  const fired = stack.faults.fired();
  t.diagnostic(
    `${firstArrivals.length} messages, ${received.length - firstArrivals.length} copies, faults by rule: ${fired.join(', ')}`,
  );
  assert.ok(!fired.includes(0), 'a fault rule never fired');
}

describe('a dedup function with orderingKeys survives kills, lost replies and repeated pushes', {
  concurrency: true,
}, () => {
  test('two instances lose no message and keep the order of 20 keys with Firestore', (t) =>
    assertOrderThroughKills(t, [...PUBSUB_FAULTS, ...FIRESTORE_FAULTS]));

  test('two instances lose no message and keep the order of 20 keys with Redis', {
    skip: !hasRedisServer() && 'no redis-server on the PATH',
  }, async (t) => {
    const redis = await startRedis();
    t.after(() => redis.close());
    const lostReply = 60;
    let scripts = 0;
    const proxy = await startProxy(redis.port, {
      silenceAt: (chunk) => (/eval/i.test(chunk) && ++scripts === lostReply ? 'reply' : undefined),
    });
    t.after(() => proxy.close());
    await assertOrderThroughKills(t, PUBSUB_FAULTS, `redis://127.0.0.1:${proxy.port}`);
    assert.ok(scripts > lostReply, 'no reply of Redis was lost');
  });
});
