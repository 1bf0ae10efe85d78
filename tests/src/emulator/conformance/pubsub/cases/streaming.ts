/** Cases for StreamingPull responses and for how a stream ends. */
import assert from 'node:assert/strict';
import { never, of, refused, until, type PubsubCase, same } from '../expect.ts';
import { ERROR_CODES, PROTO } from '../sources.ts';
import { endsWith, open, opened, SUB } from '../streams.ts';
import { texts, type PubsubWorld } from '../world.ts';

const make = of('StreamingPull');
/**
 * Waits until the server has read the requests sent on a stream. It makes a unary call on the same connection, which
 * the server handles after those requests.
 */
const taken = (world: PubsubWorld) =>
  world.call('GetSubscription', { subscription: world.subscription(SUB) });

export const streaming: readonly PubsubCase[] = [
  make('The first response of a stream contains the subscription properties', PROTO, async (world) => {
    await world.create('orders', SUB, { enableMessageOrdering: true });
    const { responses } = open(world);
    await world.publish('orders', 'a');
    await until(() => responses.length > 0, 'a response', 8_000);
    same(responses[0]?.subscriptionProperties, {
      exactlyOnceDeliveryEnabled: false,
      messageOrderingEnabled: true,
    });
  }),
  make('A stream delivers the backlog and messages that are published later', PROTO, async (world) => {
    const stream = await opened(world);
    await world.publish('orders', 'b');
    await until(() => stream.received().length > 1, 'a second message');
    same(texts(stream.received()), 'a,b');
  }),
  make("Google's client receives each of 500 messages once over StreamingPull", PROTO, async (world) => {
    await world.create('orders', SUB);
    const subscription = world.pubsub.subscription(SUB);
    const seen: string[] = [];
    subscription.on('message', (message) => {
      seen.push(message.data.toString());
      message.ack();
    });
    await world.publish('orders', ...Array.from({ length: 500 }, (_, index) => `${index}`));
    await until(() => seen.length >= 500, '500 messages', 10_000);
    await subscription.close();
    same(new Set(seen).size, 500);
    same(seen.length, 500);
  }),
  make(
    "Unacknowledged messages are redelivered immediately when Google's client closes",
    PROTO,
    async (world) => {
      await world.create('orders', SUB, { ackDeadlineSeconds: 600 });
      const subscription = world.pubsub.subscription(SUB);
      const held: unknown[] = [];
      subscription.on('message', (message) => held.push(message));
      await world.publish('orders', 'a');
      await until(() => held.length > 0, 'a message', 8_000);
      await subscription.close();
      same(texts(await world.receive(SUB, 1)), 'a');
    },
  ),
  make('A message that is acknowledged on the stream is not redelivered', PROTO, async (world) => {
    const stream = await opened(world);
    stream.send({ ackIds: stream.received().map(({ ackId }) => ackId) });
    await taken(world);
    await world.pass(11_000);
    await never(() => stream.received().length > 1, 'the message came again');
  }),
  make('A unary Acknowledge call applies to a message that a stream delivered', PROTO, async (world) => {
    const stream = await opened(world);
    await world.ack(SUB, ...stream.received());
    await world.pass(11_000);
    await never(() => stream.received().length > 1, 'the message came again');
  }),
  make('Setting an ack deadline of 0 on a stream redelivers the message', PROTO, async (world) => {
    const stream = await opened(world);
    const [{ ackId } = assert.fail()] = stream.received();
    stream.send({ modifyDeadlineAckIds: [ackId], modifyDeadlineSeconds: [0] });
    await until(() => stream.received().length > 1, 'delivered again');
  }),
  make('Extending an ack deadline on the stream delays redelivery', PROTO, async (world) => {
    const stream = await opened(world);
    const [{ ackId } = assert.fail()] = stream.received();
    stream.send({ modifyDeadlineAckIds: [ackId], modifyDeadlineSeconds: [25] });
    await taken(world);
    await world.pass(15_000);
    await never(() => stream.received().length > 1, 'it came again after 15 s of 25 s');
  }),
  make("The stream's ack deadline overrides the subscription's ack deadline", PROTO, async (world) => {
    const stream = await opened(world, { streamAckDeadlineSeconds: 25 });
    await world.pass(15_000);
    await never(() => stream.received().length > 1, 'it came again after 15 s of 25 s');
  }),
  make('A stream sends at most max_outstanding_messages unacknowledged messages', PROTO, async (world) => {
    await world.create('orders', SUB);
    await world.publish('orders', 'a', 'b', 'c', 'd', 'e');
    const stream = open(world, { maxOutstandingMessages: '2' });
    await until(() => stream.received().length >= 2, 'two messages');
    await never(() => stream.received().length > 2, 'more than two came');
    stream.send({ ackIds: stream.received().map(({ ackId }) => ackId) });
    await until(() => stream.received().length >= 4, 'two more after the acknowledgement');
  }),
  make('A stream exceeds max_outstanding_bytes by at most one message', PROTO, async (world) => {
    await world.create('orders', SUB);
    const data = Buffer.alloc(1_000, 1);
    await world.publish('orders', { data }, { data }, { data }, { data }, { data });
    const stream = open(world, { maxOutstandingBytes: '1500' });
    await until(() => stream.received().length >= 1, 'a message');
    await never(() => stream.received().length > 2, 'more than two of 1,000 bytes came with 1,500 allowed');
  }),
  make('StreamingPull on a missing subscription is NOT_FOUND', ERROR_CODES, (world) =>
    endsWith(open(world), 'NOT_FOUND', 'it'),
  ),
  make('StreamingPull on a push subscription is FAILED_PRECONDITION', ERROR_CODES, async (world) => {
    const { url } = await world.endpoint();
    await world.create('orders', SUB, { pushConfig: { pushEndpoint: url } });
    await endsWith(open(world), 'FAILED_PRECONDITION', 'it');
  }),
  make('Deleting the subscription ends the stream with NOT_FOUND', ERROR_CODES, async (world) => {
    const stream = await opened(world);
    await world.pubsub.subscription(SUB).delete();
    await endsWith(stream, 'NOT_FOUND', 'the deletion');
  }),
  make('A stream ends with OK when the client half-closes it', PROTO, async (world) => {
    const stream = await opened(world);
    stream.end();
    await endsWith(stream, 'OK', 'the end of our side');
  }),
  make('A delivered message can be acknowledged after its stream has ended', PROTO, async (world) => {
    const stream = await opened(world);
    stream.end();
    await world.ack(SUB, ...stream.received());
    await world.pass(11_000);
    same(await world.pull(SUB), []);
  }),
  make('Two streams on one subscription share its messages', PROTO, async (world) => {
    await world.create('orders', SUB);
    const streams = [open(world), open(world)];
    await until(() => streams.every(({ responses }) => responses.length > 0), 'both streams open').catch(
      () => {},
    );
    // More messages than fit in one response, so that neither stream receives them all.
    const contents = Array.from({ length: 1_000 }, (_, index) => `${index}`);
    await world.publish('orders', ...contents);
    const all = () => streams.flatMap((stream) => stream.received());
    await until(() => all().length >= 1_000, 'all messages', 8_000);
    same(new Set(all().map(({ message }) => message.messageId)).size, 1_000);
    same(all().length, 1_000);
    for (const stream of streams) assert.ok(stream.received().length > 0, 'one stream got nothing');
  }),
  make('A stream delivers a 10 MB message', PROTO, async (world) => {
    await world.create('orders', SUB);
    const stream = open(world);
    await world.publish('orders', { data: Buffer.alloc(9_900_000, 1) });
    await until(() => stream.received().length > 0, 'the message', 8_000);
    same(stream.received()[0]?.message.data.length, 9_900_000);
  }),
  make('A stream that has ended receives no more messages', PROTO, async (world) => {
    const stream = await opened(world);
    stream.end();
    await stream.ended;
    await world.publish('orders', 'b');
    same(texts(await world.receive(SUB, 1)), 'b');
    await refused(world.pull('missing'), 'NOT_FOUND', 'another subscription');
  }),
];
