import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect } from 'node:http2';
import { type TestContext, test } from 'node:test';
import { manualClock } from '../time/manual-clock.ts';
import { subscriptionName, testServer, until } from '../pubsub/test-server.ts';
import { createFaults } from './index.ts';

async function faulty(t: TestContext, rule: object) {
  const faults = createFaults();
  faults.set({ rules: [{ service: 'pubsub', ...rule }] });
  const clock = manualClock();
  const server = await testServer(t, clock, undefined, faults);
  await server.create('orders', 'work');
  async function openStream() {
    const stream = server.stream().on('error', () => {});
    stream.write({ subscription: subscriptionName('work'), streamAckDeadlineSeconds: 600 });
    await once(stream, 'data');
    return stream;
  }
  return { ...server, clock, openStream };
}

test('limit-streams holds the 101st call on a connection until a stream ends', async (t) => {
  const { openStream, publish, pubsub } = await faulty(t, {
    method: 'connect',
    action: { type: 'limit-streams' },
  });
  const streams = await Promise.all(Array.from({ length: 100 }, openStream));
  const held = publish('orders', { data: Buffer.from('held') });
  // Google's client has its own connection, so its later message gets the earlier ID.
  const otherId = await pubsub.topic('orders').publishMessage({ data: Buffer.from('other') });
  streams[0].end();
  const [heldId] = await held;
  assert.ok(BigInt(heldId) > BigInt(otherId));
  // These calls take turns on the one free stream.
  await Promise.all(Array.from({ length: 100 }, () => publish('orders', { data: Buffer.from('queued') })));
});

test('limit-streams applies its max only to the selected connections', async (t) => {
  const { server } = await faulty(t, {
    method: 'connect',
    nth: 2,
    action: { type: 'limit-streams', max: 3 },
  });
  for (const expected of [3, 2 ** 32 - 1]) {
    const session = connect(`http://${server.address}`);
    const [settings] = await once(session, 'remoteSettings');
    session.destroy();
    assert.equal(settings.maxConcurrentStreams, expected);
  }
});

test('a connect rule cannot name a resource, because it would never fire', () => {
  const rule = {
    service: 'pubsub',
    method: 'connect',
    resource: '*/work',
    action: { type: 'limit-streams' },
  };
  assert.throws(() => createFaults().set({ rules: [rule] }), /a connection has no resource/);
});

test('close ends one pull stream and keeps its leases and its connection', async (t) => {
  const { openStream, publish, clock, server } = await faulty(t, {
    method: 'StreamingPull',
    nth: 1,
    action: { type: 'close', afterMs: 5_000 },
  });
  const closing = await openStream();
  clock.advance(4_999);
  await Promise.all([once(closing, 'data'), publish('orders', { data: Buffer.from('leased') })]);
  const other = await openStream();
  clock.advance(1);
  const [error] = await once(closing, 'error');
  assert.equal(error.code, 14);
  await Promise.all([once(other, 'data'), publish('orders', { data: Buffer.from('next') })]);
  assert.equal(server.stats().outstanding, 2);
});

test('close leaves no timer after the client cancels the stream', async (t) => {
  const { openStream, clock } = await faulty(t, {
    method: 'StreamingPull',
    action: { type: 'close', afterMs: 5_000 },
  });
  const timersBefore = clock.timers();
  (await openStream()).cancel();
  await until(() => clock.timers() === timersBefore);
});
