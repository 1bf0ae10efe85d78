/**
 * Tests pull subscribers while the stack's clock is being advanced. It uses Google's Node client, which batches its
 * acks. The same cases for Google's Python and Go clients are in emulator/polyglot.
 */
import assert from 'node:assert/strict';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterEach, beforeEach, test } from 'node:test';
import { type Message, PubSub } from '@google-cloud/pubsub';
import { seedFrom } from '../seed/seed.ts';
import { turnsDuring } from '../cpu-time.ts';
import { until } from '../until.ts';
import { startStack } from './stack.ts';
import type { Stack } from './stack-types.ts';

const [SECOND_MS, MINUTE_MS, DAY_MS] = [1_000, 60_000, 86_400_000];
const QUEUE = 'projects/demo-project/locations/us-central1/queues/later';

const seed = seedFrom({
  topics: {
    orders: {
      subscriptions: {
        billing: {
          expirationPeriod: 'never',
          retryPolicy: { minimumBackoff: '10s', maximumBackoff: '600s' },
          deadLetterPolicy: { deadLetterTopic: 'dead', maxDeliveryAttempts: 5 },
        },
      },
    },
    dead: { subscriptions: { 'dead-sub': { expirationPeriod: 'never' } } },
  },
  queues: { later: { rateLimits: { maxDispatchesPerSecond: 500 } } },
});

let stack: Stack;
let pubsub: PubSub;
let arrivals: Message[];
let close: (() => Promise<void>)[];

beforeEach(async () => {
  process.env['METADATA_SERVER_DETECTION'] = 'none';
  stack = await startStack({ seed });
  pubsub = new PubSub({ apiEndpoint: stack.addresses.pubsub, projectId: 'demo-project' });
  arrivals = [];
  close = [() => pubsub.close(), () => stack.close()];
});
afterEach(async () => {
  for (const end of close) await end();
});

/** Subscribes and passes each message to `settle`. Resolves when the stream is open. */
async function subscribe(settle: (message: Message) => void): Promise<void> {
  const subscription = pubsub.subscription('billing');
  subscription.on('message', (message: Message) => {
    arrivals.push(message);
    settle(message);
  });
  close.unshift(() => subscription.close());
  // Send a probe message. When it arrives, the stream is open.
  await publish(1);
  await until(() => arrivals.length === 1 && outstanding() === 0);
  arrivals.length = 0;
}

async function publish(count: number): Promise<void> {
  const topic = pubsub.topic('orders');
  await Promise.all(
    Array.from({ length: count }, (_, n) => topic.publishMessage({ data: Buffer.from(String(n)) })),
  );
}

/** Creates one task per delay. Each task publishes a message that many milliseconds from now on the stack's clock. */
async function publishLater(...delaysMs: readonly number[]): Promise<void> {
  const target = createServer({ keepAliveTimeout: 0 }, (request, response) => {
    request.resume().once('end', () => {
      void publish(1).then(() => response.writeHead(204).end());
    });
  });
  await new Promise<void>((resolve) => target.listen(0, '127.0.0.1', resolve));
  close.unshift(async () => {
    target.closeAllConnections();
    await new Promise((resolve) => target.close(resolve));
  });
  const url = `http://127.0.0.1:${(target.address() as AddressInfo).port}/`;
  for (const delayMs of delaysMs) {
    const scheduleTime = new Date(stack.clock.now() + delayMs).toISOString();
    const response = await fetch(`${stack.addresses.control}/v2/${QUEUE}/tasks`, {
      method: 'POST',
      body: JSON.stringify({ task: { scheduleTime, httpRequest: { url } } }),
    });
    assert.equal(response.status, 200, await response.text());
  }
}

const counts = () => stack.state().pubsub as { outstanding: number; backlog: number };
const outstanding = (): number => counts().outstanding;

async function deadLetters(): Promise<number> {
  const url = `${stack.addresses.control}/v1/projects/demo-project/subscriptions/dead-sub:pull`;
  const body = JSON.stringify({ maxMessages: 1000, returnImmediately: true });
  const response = await fetch(url, { method: 'POST', body });
  return ((await response.json()) as { receivedMessages?: object[] }).receivedMessages?.length ?? 0;
}

/** Asserts that each message arrived once, on its first attempt, and that none is outstanding or dead-lettered. */
async function assertEachOnce(count: number): Promise<void> {
  await until(() => arrivals.length >= count && outstanding() === 0);
  assert.deepEqual([arrivals.length, new Set(arrivals.map(({ id }) => id)).size], [count, count]);
  assert.deepEqual([...new Set(arrivals.map(({ deliveryAttempt }) => deliveryAttempt))], [1]);
  assert.equal(await deadLetters(), 0);
}

test('promptly acked messages arrive once if the clock is advanced by 45 days right after publishing', async () => {
  await subscribe((message) => message.ack());
  await publish(600);
  await stack.clock.advance(45 * DAY_MS);
  await assertEachOnce(600);
});

test('promptly acked messages arrive once if tasks publish them while the clock is being advanced', async () => {
  await subscribe((message) => message.ack());
  await publishLater(...Array.from({ length: 20 }, (_, n) => DAY_MS + n * 7 * MINUTE_MS));
  await stack.clock.advance(45 * DAY_MS);
  await assertEachOnce(20);
});

test('promptly acked messages arrive once if the clock is advanced in many short steps', async () => {
  await subscribe((message) => message.ack());
  await publishLater(...Array.from({ length: 40 }, (_, n) => n * 15 * SECOND_MS));
  for (let move = 0; move < 60; move += 1) await stack.clock.advance(11 * SECOND_MS);
  await assertEachOnce(40);
});

test('a message nacked during clock.advance() uses an attempt and is redelivered before the call ends', async () => {
  let first = true;
  await subscribe((message) => {
    if (first || message.deliveryAttempt === 3) message.ack();
    else message.nack();
    first = false;
  });
  await publish(20);
  await stack.clock.advance(DAY_MS);
  await until(() => outstanding() === 0);
  const attempts = arrivals.map(({ deliveryAttempt }) => deliveryAttempt).toSorted((a, b) => a - b);
  assert.deepEqual(
    attempts,
    [1, 2, 3].flatMap((attempt) => Array.from({ length: 20 }, () => attempt)),
  );
  assert.equal(await deadLetters(), 0);
});

test('a message left unacked while the clock is advanced is redelivered without using an attempt', async () => {
  const held: Message[] = [];
  let first = true;
  await subscribe((message) => {
    if (first) message.ack();
    else held.push(message);
    first = false;
  });
  await publish(3);
  await until(() => held.length === 3);
  const turns = await turnsDuring(async () => {
    for (let move = 0; move < 7; move += 1) await stack.clock.advance((45 * DAY_MS) / 7);
  });
  assert.ok(turns < 60_000, `the moves waited for ${turns} turns`);
  // A message is redelivered at most once per `advance()` call, not at every ack deadline that the call passes.
  assert.ok(arrivals.length <= 3 * 8, `${arrivals.length} arrivals`);
  assert.ok(arrivals.length > 3, 'no message was delivered again');
  assert.deepEqual([...new Set(arrivals.map(({ deliveryAttempt }) => deliveryAttempt))], [1]);
  for (const message of held) message.ack();
  await until(() => outstanding() === 0);
  assert.equal(await deadLetters(), 0);
});
