import assert from 'node:assert/strict';
import { once } from 'node:events';
import { test, type TestContext } from 'node:test';
import { manualClock } from '../../time/manual-clock.ts';
import { movableClock } from '../../time/movable-clock.ts';
import { subscriptionName, testServer, texts, until, type Stream, type TestServer } from '../test-server.ts';
import type { ReceivedMessage } from '../wire.ts';

const SUB = 'billing';
const message = (data: string) => ({ data: Buffer.from(data) });

function open(
  t: TestContext,
  running: TestServer,
  id = SUB,
): Readonly<{ stream: Stream; received: ReceivedMessage[] }> {
  const received: ReceivedMessage[] = [];
  const stream = running.stream();
  stream.on('data', ({ receivedMessages }: { receivedMessages: ReceivedMessage[] }) =>
    received.push(...receivedMessages),
  );
  stream.on('error', () => undefined);
  t.after(() => stream.cancel());
  stream.write({ subscription: subscriptionName(id), streamAckDeadlineSeconds: 60 });
  return { stream, received };
}

test('a message that is nacked just before its stream closes goes to the next stream', async (t) => {
  const clock = manualClock();
  const running = await testServer(t, clock);
  await running.create('orders', SUB);
  const first = open(t, running);
  await running.publish('orders', message('a'));
  await until(() => first.received.length === 1);
  await nack(running, first.received[0]!);
  // Like a closing client, end the stream a few milliseconds after the nack.
  clock.advance(20);
  first.stream.end();
  await once(first.stream, 'end');
  assert.equal(first.received.length, 1);
  const next = open(t, running);
  clock.advance(30);
  await until(() => next.received.length === 1);
});

test('messages that a cancelled stream had not sent yet go to the next stream', async (t) => {
  const running = await testServer(t, manualClock());
  await running.create('orders', SUB);
  const first = open(t, running);
  first.stream.pause();
  // The client is not reading, so its buffers fill up and the last messages stay on the server.
  for (let i = 0; i < 26; i += 1) {
    await running.publish('orders', message('x'.repeat(100_000)));
    await until(() => running.server.stats().outstanding > i);
  }
  first.stream.cancel();
  const next = open(t, running);
  await until(() => next.received.length > 0);
  assert.ok(next.received.length < 26, 'what was sent stays leased');
});

async function nack({ call }: TestServer, { ackId }: ReceivedMessage): Promise<void> {
  await call('ModifyAckDeadline', {
    subscription: subscriptionName(SUB),
    ackIds: [ackId],
    ackDeadlineSeconds: 0,
  });
}

test('a nacked message is redelivered after 50 ms of real time, even if the clock is frozen', async (t) => {
  const real = manualClock();
  const clock = movableClock(async () => {}, real);
  const running = await testServer(t, clock);
  await running.create('orders', SUB);
  await running.publish('orders', message('a'));
  for (const frozen of [false, true]) {
    if (frozen) clock.freeze();
    const [received] = await running.pull(SUB);
    await nack(running, received!);
    assert.deepEqual(running.server.stats().backlog, 1);
    real.advance(49);
    assert.deepEqual(await running.pull(SUB), []);
    real.advance(1);
    const [again] = await running.pull(SUB);
    assert.equal(texts([again!]), 'a');
    await nack(running, again!);
    real.advance(50);
    assert.equal(running.server.inFlight(), 0);
  }
});

test('a nacked message counts as in flight during its 50 ms redelivery delay', async (t) => {
  const real = manualClock();
  const running = await testServer(
    t,
    movableClock(async () => {}, real),
  );
  await running.create('orders', SUB);
  await running.publish('orders', message('a'));
  const [received] = await running.pull(SUB);
  await nack(running, received!);
  assert.equal(running.server.inFlight(), 1);
  real.advance(50);
  assert.equal(running.server.inFlight(), 0);
});

test("a retry policy's longer backoff overrides the 50 ms nack delay", async (t) => {
  const clock = manualClock();
  const running = await testServer(t, clock);
  await running.create('orders', SUB, { retryPolicy: { minimumBackoff: { seconds: '10' } } });
  await running.publish('orders', message('a'));
  const [received] = await running.pull(SUB);
  await nack(running, received!);
  clock.advance(9_999);
  assert.deepEqual(await running.pull(SUB), []);
  clock.advance(1);
  assert.equal((await running.pull(SUB)).length, 1);
});
