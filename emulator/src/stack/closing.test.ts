/** Tests what a streaming subscriber sees when its stack closes. It waits for the next stack unless it gets NOT_FOUND. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { test, type TestContext } from 'node:test';
import { PubSub } from '@google-cloud/pubsub';
import { Client, credentials, status } from '@grpc/grpc-js';
import { project } from '../commands/dev/fixture.ts';
import { pubsubServiceDefinitions } from '../edge/protos.ts';
import { seedFrom } from '../seed/seed.ts';
import { until } from '../until.ts';
import { ready, run } from './cli-fixture.ts';
import { startStack } from './stack.ts';

process.env['METADATA_SERVER_DETECTION'] = 'none';

test('closing a test’s stack ends the streams of Google’s Node subscriber, so that the process can exit', async (t) => {
  const stack = await startStack({ seed: seedFrom({ topics: { orders: { subscriptions: ['billing'] } } }) });
  t.after(stack.close);
  const pubsub = new PubSub({ apiEndpoint: stack.addresses.pubsub, projectId: stack.addresses.project });
  const codes: unknown[] = [];
  const subscription = pubsub.subscription('billing').on('error', ({ code }) => codes.push(code));
  t.after(() => subscription.close().then(() => pubsub.close()));
  await pubsub.topic('orders').publishMessage({ data: Buffer.from('17') });
  // The subscriber closes itself if its last listener is removed.
  await new Promise((resolve) => subscription.on('message', (message) => resolve(message.ack())));
  await stack.close();
  await until(() => codes.length > 0, 'the subscriber gets an error');
  assert.equal(codes[0], status.NOT_FOUND);
});

/** Opens a stream on a new subscription, calls `stop`, and returns the status that ends the stream. */
async function statusAfter(t: TestContext, address: string, stop: () => void): Promise<number> {
  const pubsub = new PubSub({ apiEndpoint: address, projectId: 'demo-project' });
  const [topic] = await pubsub.createTopic('mail');
  const [{ name }] = await topic.createSubscription('mailer');
  await pubsub.close();
  const client = new Client(address, credentials.createInsecure());
  t.after(() => client.close());
  const { path, requestSerialize, responseDeserialize } =
    pubsubServiceDefinitions().subscriber['StreamingPull']!;
  const stream = client.makeBidiStreamRequest(path, requestSerialize, responseDeserialize);
  stream.write({ subscription: name, streamAckDeadlineSeconds: 10 });
  await once(stream, 'data');
  stop();
  const [{ code }] = await once(stream, 'error');
  return code;
}

for (const flags of [[], ['--toolkit']]) {
  test(`stopping ${['pubsub-guarantees-emulator', ...flags].join(' ')} leaves a subscriber waiting`, async (t) => {
    const command = run(t, ['--json', '--port-base', '0', ...flags]);
    const { pubsub } = await ready<{ pubsub: string }>(command);
    assert.equal(await statusAfter(t, pubsub, () => command.process.kill('SIGTERM')), status.UNAVAILABLE);
    await command.ended;
  });
}

test('stopping dev leaves a subscriber waiting', async (t) => {
  const shop = project(t, 'subscribers: { billing: { topic: orders } }');
  const dev = shop.dev();
  const { PUBSUB_EMULATOR_HOST: address = '' } = await shop.ready(dev);
  assert.equal(await statusAfter(t, address, () => dev.process.kill('SIGTERM')), status.UNAVAILABLE);
  await dev.ended;
});
