/** INVALID_ARGUMENT has causes other than the message. These tests take each error from a real client. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { type TestContext, test } from 'node:test';
import { PubSub } from '@google-cloud/pubsub';
import { CloudTasksClient } from '@google-cloud/tasks';
import { credentials } from '@grpc/grpc-js';
import { OAuth2Client } from 'google-auth-library';
import { startStack } from 'pubsub-guarantees-emulator';
import { codeOf, faultOf } from '#shared/core/errors.ts';
import { pubsubPublisher } from '#shared/publish/pubsub.ts';
import { cloudTasksClient } from '#shared/tasks/cloud-tasks.ts';
import { cloudTasksQueue, taskCreator } from '#shared/tasks/cloud-tasks-queue.ts';

const QUEUE = 'projects/demo-project/locations/us-central1/queues/later';
const verdictOf = (call: Promise<unknown>) =>
  call.then(
    () => 'succeeded',
    (error) => `${faultOf(error)} ${codeOf(error)}`,
  );
const createTask = (client, queue = QUEUE) =>
  verdictOf(
    cloudTasksQueue(client, { queue, target: { appEngine: {} } }).create({
      name: 'a',
      scheduleTimeMs: 0,
      body: Buffer.from('x'),
    }),
  );

async function start(t: TestContext) {
  process.env['METADATA_SERVER_DETECTION'] = 'none';
  const stack = await startStack();
  t.after(() => stack.close());
  function closedLater(client) {
    t.after(() => client.close());
    return client;
  }
  function publish(topic: string, sslCreds?: object) {
    const client = closedLater(
      new PubSub({ apiEndpoint: stack.addresses.pubsub, projectId: 'demo-project' }),
    );
    if (sslCreds) client.options.sslCreds = sslCreds;
    return verdictOf(
      closedLater(pubsubPublisher(client)).publish({ topic, data: Buffer.from('x'), attributes: {} }),
    );
  }
  const rejectWith = (service: string, message: string, code = 'INVALID_ARGUMENT') =>
    stack.faults.set({ rules: [{ service, action: { type: 'fail', code, message } }] });
  const tasksClient = (options: object) =>
    closedLater(
      new CloudTasksClient({
        projectId: 'demo-project',
        apiEndpoint: '127.0.0.1',
        port: Number(stack.addresses.tasks.split(':')[1]),
        ...options,
      }),
    );
  return { stack, closedLater, publish, rejectWith, tasksClient };
}

/** Returns credentials whose token service rejects every request. */
async function staleLogin(t: TestContext, status: number) {
  const server = createServer((_, response) => {
    response
      .writeHead(status, { 'content-type': 'application/json', connection: 'close' })
      .end('{"error":"invalid_grant"}');
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close());
  const authClient = new OAuth2Client({
    endpoints: { oauth2TokenUrl: `http://127.0.0.1:${server.address().port}/token` },
  });
  authClient.setCredentials({ refresh_token: 'stale' });
  // grpc-js combines a token only with TLS, which the local stack lacks.
  const sslCreds = credentials.createInsecure();
  const createConnector = sslCreds._createSecureConnector.bind(sslCreds);
  sslCreds._createSecureConnector = (target, options) =>
    createConnector(target, options, credentials.createFromGoogleCredential(authClient));
  sslCreds._equals = (other) => other === sslCreds;
  return { authClient, sslCreds };
}

for (const status of [400, 404]) {
  test(`a token service's HTTP ${status} is a fault of the credentials`, async (t) => {
    const { publish, tasksClient } = await start(t);
    const { authClient, sslCreds } = await staleLogin(t, status);
    assert.equal(await publish('orders', sslCreds), 'deployment PUBLISH_DENIED');
    for (const transport of [{ sslCreds }, { fallback: true, protocol: 'http' }])
      assert.equal(
        await createTask(tasksClient({ authClient, ...transport })),
        'deployment TASK_QUEUE_FORBIDDEN',
      );
  });
}

test('an invalid task is blamed on the message only if no setting caused it', async (t) => {
  const { stack, closedLater, rejectWith, tasksClient } = await start(t);
  const authClient = new OAuth2Client();
  authClient.setCredentials({ access_token: 'valid' });
  const clients = [
    ...[cloudTasksClient, taskCreator].map((create) =>
      closedLater(create({ emulatorHost: stack.addresses.tasks })),
    ),
    tasksClient({ authClient, fallback: true, protocol: 'http' }),
  ];
  const setting = 'deployment TASK_QUEUE_NOT_READY';
  assert.equal(await createTask(clients[0], `${QUEUE}_x`), setting);
  for (const [text, expected, code] of [
    ["Location 'us-central' is not a valid location. Use ListLocations to list valid locations.", setting],
    ['Location must equal europe-west1 because the App Engine app is located in europe-west1', setting],
    [
      'The request deadline is 2019-09-13T06:45:15.1-07:00. The deadline cannot be more than 30s in the future.',
      setting,
    ],
    ['Invalid resource field value in the request.', setting],
    ['Queue ID "a_b" can contain only letters ([A-Za-z]), numbers ([0-9]), or hyphens (-).', setting],
    ["HttpRequest.url must start with 'https://' for request with HttpRequest.authorization_header", setting],
    ['Request contains an invalid argument.', setting],
    ['The queue is disabled.', setting, 'FAILED_PRECONDITION'],
    ["Project 'project:old' not found or deleted.", 'deployment TASK_QUEUE_FORBIDDEN'],
    ['Task size too large', 'message TASK_REFUSED'],
  ]) {
    rejectWith('tasks', text, code);
    for (const client of clients) assert.equal(await createTask(client), expected, text);
  }
});

test('an invalid publish is blamed on the message only if no setting caused it', async (t) => {
  const { publish, rejectWith } = await start(t);
  assert.equal(await publish('projects//topics/orders'), 'deployment PUBLISH_PRECONDITION');
  assert.equal(await publish('no spaces'), 'message PUBLISH_REFUSED');
  for (const [text, expected] of [
    ["Project 'projects/old' not found or deleted.", 'deployment PUBLISH_DENIED'],
    ['API key not valid. Please pass a valid API key.', 'deployment PUBLISH_DENIED'],
    ['Invalid resource field value in the request.', 'deployment PUBLISH_PRECONDITION'],
    ['Invalid data in message: "API key not valid"', 'message PUBLISH_REFUSED'],
  ]) {
    rejectWith('pubsub', text);
    assert.equal(await publish('orders'), expected, text);
  }
});
