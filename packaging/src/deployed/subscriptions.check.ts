/** Applies a config file with `publishers` and `readers`, and runs Google's client as each account with the resulting roles. */
import assert from 'node:assert/strict';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { needsProvider } from '../../../deploy/checks/src/google/server.ts';
import { outputOf } from '../../../deploy/checks/src/plans.ts';
import { initRoot, planStack } from '../../../deploy/checks/src/stack/root.ts';
import { terraform } from '../../../deploy/checks/src/terraform.ts';
import { needsOpenssl } from '../../../tests/src/deployed/certificates.ts';
import { startDeployment } from './deployment.ts';
import { writePackages } from './packages.ts';

const emailOf = (name: string): string => `${name}@my-shop.iam.gserviceaccount.com`;

/** The account `other` has both roles too, but on another topic and another subscription. */
const CONFIG = `project: demo-project
region: europe-west1
functions:
  orders-once: { kind: dedup, from: orders, to: orders-unique }
topics:
  orders: { publishers: [${emailOf('shop')}] }
  returns: { publishers: [${emailOf('other')}] }
subscriptions:
  invoices: { topic: orders-unique, exactlyOnce: true, readers: [${emailOf('billing')}] }
  refunds: { topic: returns, readers: [${emailOf('other')}] }
`;

/** A user's program without the library. It serves /publish/TOPIC and /receive/SUBSCRIPTION. */
const CLIENT = `import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { PubSub, v1 } from '@google-cloud/pubsub';

const pubsub = new PubSub({ projectId: 'demo-project' });
const subscriber = new v1.SubscriberClient();
const actions = {
  health: async () => 'ok',
  async publish(topic, dedupId) {
    await pubsub.topic(topic).publishMessage({ data: Buffer.from(dedupId), attributes: { dedupId } });
    return 'published';
  },
  async receive(name) {
    const subscription = subscriber.subscriptionPath('demo-project', name);
    const [{ receivedMessages }] = await subscriber.pull({ subscription, maxMessages: 10 });
    for (const { ackId } of receivedMessages) await subscriber.acknowledge({ subscription, ackIds: [ackId] });
    return receivedMessages.map(({ message }) => message.data).join();
  },
};
createServer(async (request, response) => {
  const [, action, name] = request.url.split('/');
  response.setHeader('connection', 'close');
  response.end(await actions[action](name, await text(request)).catch(String));
}).listen(process.env.PORT, '127.0.0.1');
`;

const skip = needsProvider.skip || needsOpenssl.skip;

test('only the named publisher can publish, and only the named reader receives the output', {
  skip,
}, async () => {
  await using resources = new AsyncDisposableStack();
  const there = resources.adopt((await terraform({ newProject: true }))!, (each) => each.close());
  outputOf(await initRoot(there));
  const plan = await planStack(there, CONFIG, 'apply');
  const packages = resources.adopt(await writePackages(), (each) => each.remove());
  const folder = join(packages.path, 'client');
  await mkdir(folder);
  await writeFile(join(folder, 'index.js'), CLIENT);

  const deployment = resources.use(await startDeployment(plan.resources));
  await deployment.start('orders-once', join(packages.path, 'functions'));
  const startClient = async (name: string): Promise<(path: string, body?: string) => Promise<string>> => {
    const client = await deployment.start(name, folder, { program: { account: emailOf(name), env: {} } });
    return async (path, body = '') => (await client.post(path, body)).text;
  };
  const shop = await startClient('shop');
  const billing = await startClient('billing');
  const other = await startClient('other');

  for (const id of 'aa') assert.equal(await shop('/publish/orders', id), 'published');
  await deployment.until(() => deployment.published.some(({ topic }) => topic === 'orders-unique'));
  assert.equal(await billing('/receive/invoices'), 'a');
  assert.equal(await other('/publish/returns', 'b'), 'published');
  assert.equal(await other('/receive/refunds'), 'b');
  await deployment.until(deployment.isDrained);

  const cannotPublish = /PERMISSION_DENIED.* lacks pubsub\.topics\.publish /;
  for (const client of [other, billing]) assert.match(await client('/publish/orders', 'c'), cannotPublish);
  // A message in the output topic would bypass the function.
  assert.match(await shop('/publish/orders-unique', 'c'), cannotPublish);
  for (const client of [other, shop])
    assert.match(
      await client('/receive/invoices'),
      /PERMISSION_DENIED.* lacks pubsub\.subscriptions\.consume /,
    );
});
