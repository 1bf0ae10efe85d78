import assert from 'node:assert/strict';
import { createServer, type Socket } from 'node:net';
import { once } from 'node:events';
import { test, type TestContext } from 'node:test';
import { PubSub } from '@google-cloud/pubsub';
import { startPubsub, systemClock } from 'pubsub-guarantees-emulator';
import { turnsDuring } from '../../../emulator/src/cpu-time.ts';
import { subscriptionTimeoutsOf } from '#shared/receive/pubsub-timeouts.ts';
import { subscriptionWindows } from '#shared/receive/pubsub.ts';

process.env['METADATA_SERVER_DETECTION'] ??= 'none';

/**
 * Creates a client. After the test, the client is closed before the server, because the server waits for open
 * connections.
 */
function connect(t: TestContext, address: string, closeServer: () => unknown): PubSub {
  const client = new PubSub({ projectId: 'p', apiEndpoint: address, emulatorMode: true });
  t.after(async () => {
    await client.close();
    await closeServer();
  });
  return client;
}

test('subscriptionWindows reads the ack deadline, retention, dead-letter attempts and backoff', async (t) => {
  const server = await startPubsub({ clock: systemClock() });
  const client = connect(t, server.address, () => server.close());
  await client.createTopic('orders');
  await client.createTopic('dead-letters');
  await client.createSubscription('orders', 'full', {
    ackDeadlineSeconds: 40,
    messageRetentionDuration: { seconds: 3_600 },
    deadLetterPolicy: { deadLetterTopic: 'projects/p/topics/dead-letters', maxDeliveryAttempts: 7 },
    retryPolicy: { minimumBackoff: { seconds: 10 }, maximumBackoff: { seconds: 300 } },
  });
  await client.createSubscription('orders', 'plain');
  assert.deepEqual(await subscriptionWindows(client, 'full'), {
    ackDeadlineMs: 40_000,
    messageRetentionMs: 3_600_000,
    maxDeliveryAttempts: 7,
    minimumBackoffMs: 10_000,
    maximumBackoffMs: 300_000,
    hasSnapshots: false,
  });
  const plain = await subscriptionWindows(client, 'projects/p/subscriptions/plain');
  assert.equal(plain?.ackDeadlineMs, 10_000);
  assert.equal(plain.maxDeliveryAttempts, undefined);
  assert.equal(await subscriptionWindows(client, 'missing'), undefined);
});

test("subscriptionWindows reads the retention and snapshots of the subscription's own topic", async (t) => {
  const server = await startPubsub({ clock: systemClock() });
  const client = connect(t, server.address, () => server.close());
  await client.createTopic({ name: 'kept', messageRetentionDuration: { seconds: 31 * 86_400 } });
  await client.createTopic('plain');
  await client.createSubscription('kept', 'kept');
  await client.createSubscription('plain', 'plain');
  await client.subscription('plain').createSnapshot('snapshot');
  const [kept, plain] = await Promise.all(['kept', 'plain'].map((name) => subscriptionWindows(client, name)));
  assert.deepEqual([kept?.topicRetentionMs, kept?.hasSnapshots], [31 * 86_400_000, false]);
  assert.deepEqual([plain?.topicRetentionMs, plain?.hasSnapshots], [undefined, true]);
});

test('subscriptionWindows returns undefined if the server does not respond within callTimeout', async (t) => {
  const sockets = new Set<Socket>();
  const deaf = createServer((socket) => sockets.add(socket.on('error', () => {}))).listen(0, '127.0.0.1');
  await once(deaf, 'listening');
  const address = deaf.address();
  assert.ok(typeof address === 'object' && address !== null);
  const client = connect(t, `127.0.0.1:${address.port}`, () => {
    deaf.close();
    for (const socket of sockets) socket.destroy();
  });
  const turns = await turnsDuring(async () =>
    assert.equal(await subscriptionWindows(client, 's', { callTimeout: '300ms' }), undefined),
  );
  assert.ok(turns < 3_000);
});

test('a dead-letter policy without a limit has five attempts, and an empty backoff counts as none', () => {
  const timeouts = subscriptionTimeoutsOf({
    deadLetterPolicy: { deadLetterTopic: 'dead-letters', maxDeliveryAttempts: 0 },
    retryPolicy: { minimumBackoff: {}, maximumBackoff: { seconds: 2 } },
  });
  assert.deepEqual(timeouts, { maxDeliveryAttempts: 5, maximumBackoffMs: 2_000 });
});
