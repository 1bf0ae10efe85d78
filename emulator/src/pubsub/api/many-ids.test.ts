/** Tests requests with several ack IDs of one ordering key. The result must not depend on the order of the IDs. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { manualClock } from '../../time/manual-clock.ts';
import { subscriptionName, testServer, texts, topicName, until } from '../test-server.ts';
import type { StreamingPullResponse } from '../wire.ts';

const SUB = 'billing';
const keyed = (data: string) => ({ data: Buffer.from(data), orderingKey: 'key' });
const ORDERS = ['012', '021', '102', '120', '201', '210'].map((order) => order.split('').map(Number));

test('with exactly-once delivery, ordered messages can be nacked in any order, at one attempt each', async (t) => {
  for (const order of ORDERS) {
    const clock = manualClock();
    const { call, create, publish, pull } = await testServer(t, clock);
    await create('dead', 'dead-sub');
    await create('orders', SUB, {
      enableMessageOrdering: true,
      enableExactlyOnceDelivery: true,
      deadLetterPolicy: { deadLetterTopic: topicName('dead'), maxDeliveryAttempts: 5 },
    });
    await publish('orders', keyed('a'), keyed('b'), keyed('c'));
    for (let attempt = 1; attempt <= 5; attempt += 1) {
      const received = await pull(SUB);
      assert.equal(texts(received), 'a,b,c', `order ${order.join('')}`);
      assert.deepEqual(
        received.map(({ deliveryAttempt }) => deliveryAttempt),
        [attempt, attempt, attempt],
      );
      const ackIds = order.map((index) => received[index]!.ackId);
      await call('ModifyAckDeadline', { subscription: subscriptionName(SUB), ackIds, ackDeadlineSeconds: 0 });
      clock.advance(50);
    }
    assert.deepEqual(await pull(SUB), []);
    assert.equal(texts(await pull('dead-sub')), 'a,b,c');
  }
});

test('a nack does not invalidate other ack IDs of the same ordering key in the same request', async (t) => {
  for (const first of ['nack', 'extension'] as const) {
    const clock = manualClock();
    const running = await testServer(t, clock);
    await running.create('orders', SUB, { enableMessageOrdering: true, enableExactlyOnceDelivery: true });
    const stream = running.stream();
    const responses: StreamingPullResponse[] = [];
    stream.on('data', (response: StreamingPullResponse) => responses.push(response));
    stream.on('error', () => undefined);
    t.after(() => stream.cancel());
    stream.write({ subscription: subscriptionName(SUB), streamAckDeadlineSeconds: 10 });
    await running.publish('orders', keyed('a'), keyed('b'));
    const received = () => responses.flatMap(({ receivedMessages = [] }) => receivedMessages);
    await until(() => received().length === 2);
    const [a, b] = received().map(({ ackId }) => ackId);
    const wanted = [
      [a!, 0],
      [b!, 60],
    ] as const;
    const sent = first === 'nack' ? wanted : wanted.toReversed();
    stream.write({
      modifyDeadlineAckIds: sent.map(([id]) => id),
      modifyDeadlineSeconds: sent.map(([, seconds]) => seconds),
    });
    const confirmed = () => responses.flatMap((each) => each.modifyAckDeadlineConfirmation ?? []);
    await until(() => confirmed().length > 0);
    assert.deepEqual(
      confirmed().map(({ ackIds, invalidAckIds }) => [ackIds.toSorted(), invalidAckIds]),
      [[[a!, b!].toSorted(), []]],
    );
    clock.advance(50);
    await until(() => received().length === 4);
    assert.equal(texts(received().slice(2)), 'a,b');
  }
});

test('with exactly-once delivery, an ack fails transiently unless earlier ordered messages are acked too', async (t) => {
  const { server, call, create, publish, pull } = await testServer(t);
  await create('orders', SUB, { enableMessageOrdering: true, enableExactlyOnceDelivery: true });
  await publish('orders', keyed('a'), keyed('b'));
  const [a, b] = (await pull(SUB)).map(({ ackId }) => ackId);
  const subscription = subscriptionName(SUB);
  const early = await server.rest(
    'POST',
    `/v1/${subscription}:acknowledge`,
    '',
    Buffer.from(JSON.stringify({ ackIds: [b] })),
  );
  assert.ok(JSON.stringify(early).includes(`"${b}":"TRANSIENT_FAILURE_UNORDERED_ACK_ID"`));
  assert.equal(server.stats().outstanding, 2);
  await call('Acknowledge', { subscription, ackIds: [b, a] });
  assert.equal(server.stats().outstanding, 0);
});
