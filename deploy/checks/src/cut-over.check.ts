/**
 * Runs the printed steps of "Add a function to a live subscription" with the real gcloud and Google's provider. The fake
 * APIs store no messages, so each change of Pub/Sub is repeated on a local stack, which runs the real function.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { promisify } from 'node:util';
import { until } from 'pubsub-guarantees-emulator';
import { startDevStack } from '../../../emulator/src/commands/dev/stack.ts';
import { loadConfig } from '../../src/config/index.ts';
import { blocksRunBy } from '../../../examples/src/code-blocks.ts';
import { openPartlyRealProject } from './deploy-command/without-desk.ts';
import { type Call, listOf, objectOf, stringOf } from './google/call.ts';
import { needsGcloud, needsProvider } from './google/server.ts';
import type { JsonObject } from './module.ts';

const [create = '', label = '', config = '', dryRun = '', transfer = '', deploy = '', cleanUp = ''] =
  blocksRunBy('docs/deploy/functions.md', import.meta.url).map((block) =>
    block.replaceAll('my-shop', 'demo-project'),
  );

const P = 'projects/demo-project';
const HEAD = 'project: demo-project\nregion: europe-west1\nalerts: { channels: [] }\n';
const FUNCTION_SUBSCRIPTION = `${P}/subscriptions/orders-once-push`;
const LIVE_SYSTEM = `gcloud pubsub topics create orders
gcloud pubsub subscriptions create worker --topic=orders`;
/** The resources that carry the messages, and their methods apart from those for IAM. */
const MESSAGE_PATH = /\/(orders|orders-unique|orders-once-push|worker|worker-2|cut-over)(:(?!\w*Iam)\w+)?$/;

/** Starts the function of the config file in `path`, without its topics and its subscription. */
async function startMessaging(t: TestContext, path: string) {
  const stack = await startDevStack(loadConfig(path), { portBase: 0 });
  t.after(async () => stack.close());
  const send = async (method: string, resource: string, body?: object): Promise<JsonObject> => {
    const response = await fetch(`http://${stack.addresses.pubsub}/v1/${resource}`, {
      method,
      headers: { 'content-type': 'application/json' },
      ...(body && { body: JSON.stringify(body) }),
    });
    const text = await response.text();
    assert.equal(response.status, 200, `${method} ${resource}: ${text}`);
    return JSON.parse(text) as JsonObject;
  };
  const { pushConfig: localPush } = await send('GET', FUNCTION_SUBSCRIPTION);
  for (const resource of [FUNCTION_SUBSCRIPTION, `${P}/topics/orders`, `${P}/topics/orders-unique`])
    await send('DELETE', resource);

  const published: string[] = [];
  const handled: string[] = [];
  const publish = async (): Promise<void> => {
    for (const text of [`kept ${published.length}`, `done ${published.length}`]) {
      await send('POST', `${P}/topics/orders:publish`, { messages: [{ data: btoa(text) }] });
      published.push(text);
    }
  };
  return {
    published,
    handled,
    publish,
    /** Repeats a call with the local function as its push endpoint. The publisher runs after every call. */
    async repeat({ method, path: resource, query, body }: Call): Promise<void> {
      const localBody = JSON.parse(JSON.stringify(body), (key, value: JsonObject) =>
        key === 'pushConfig' && objectOf(value)['pushEndpoint'] ? localPush : value,
      ) as JsonObject;
      const updateMask = query.get('updateMask');
      await send(
        method,
        resource,
        method === 'DELETE' ? undefined : { ...localBody, ...(updateMask && { updateMask }) },
      );
      await publish();
    },
    /** Handles the waiting messages that start with `prefix`, and leaves the other messages in the backlog. */
    async work(id: string, prefix = ''): Promise<void> {
      const subscription = `${P}/subscriptions/${id}`;
      const reply = await send('POST', `${subscription}:pull`, {
        maxMessages: 1_000,
        returnImmediately: true,
      });
      for (const { ackId, message } of listOf(reply['receivedMessages'])) {
        const text = atob(stringOf(objectOf(message)['data']));
        if (text.startsWith(prefix)) {
          handled.push(text);
          await send('POST', `${subscription}:acknowledge`, { ackIds: [ackId] });
        } else
          await send('POST', `${subscription}:modifyAckDeadline`, { ackIds: [ackId], ackDeadlineSeconds: 0 });
      }
    },
    isDrained: (): boolean => (stack.state().pubsub as { backlog: number }).backlog === 0,
  };
}

async function openProject(t: TestContext, tool: 'terraform' | 'gcloud', file: string) {
  const { apis, project } = await openPartlyRealProject(
    t,
    tool,
    '^pubsub [a-z]+ (list|describe|create|update|delete|seek) ',
  );
  const path = join(project.folder, 'pubsub-guarantees.yaml');
  writeFileSync(path, file);
  const messaging = await startMessaging(t, path);

  const runDeploy = async (block: string, expectedCode: number): Promise<string> => {
    assert.match(block, /^npx pubsub-guarantees deploy( --dry-run)?\n$/);
    const { code, output } = await project.deploy(file, {
      ...(block.includes('--dry-run') ? { dryRun: true } : { yes: true }),
      ...(tool === 'gcloud' && { with: tool }),
    });
    assert.equal(code, expectedCode, output);
    return output;
  };
  const env = { ...apis.environment, PATH: process.env['PATH'] };
  return {
    apis,
    messaging,
    run: async (block: string, expectedCode = 0): Promise<string> => {
      const earlierCalls = apis.calls.length;
      const output = block.startsWith('npx ')
        ? await runDeploy(block, expectedCode)
        : (await promisify(execFile)('sh', ['-ec', block], { env })).stdout;
      assert.deepEqual(apis.strays, []);
      for (const call of apis.calls.slice(earlierCalls)) {
        const isChange = call.api === 'pubsub' && call.method !== 'GET' && call.status === 200;
        if (isChange && MESSAGE_PATH.test(call.path)) await messaging.repeat(call);
      }
      return output;
    },
  };
}

for (const [title, tool, deployment] of [
  ['Terraform', 'terraform', undefined],
  ['Terraform and a named deployment', 'terraform', 'shop'],
  ['gcloud', 'gcloud', undefined],
] as const) {
  void test(`with ${title}, the workers handle each message once across the cut-over`, {
    skip: needsProvider.skip || needsGcloud.skip,
  }, async (t) => {
    const file = `${HEAD}${deployment ? `deployment: ${deployment}\n` : ''}${config}`;
    const { apis, messaging, run } = await openProject(t, tool, file);
    await run(LIVE_SYSTEM);
    await run(create);
    const advice =
      tool === 'gcloud'
        ? /orders-once-push.*--update-labels=pubsub-guarantees-pending=true/s
        : /orders-once-push.*label it as in \S+#add-a-function-to-a-live/s;
    if (!deployment) assert.match(await run(dryRun, 1), advice);
    await run(deployment ? label.replace('=true', `$&,pubsub-guarantees-deployment=${deployment}`) : label);
    assert.doesNotMatch(await run(dryRun), /may belong to another program/);

    // The stopped workers leave a backlog that is older than the function's subscription, and have handled messages
    // that this subscription has too.
    await messaging.work('worker', 'done');
    assert.notDeepEqual(messaging.handled, []);
    await messaging.publish();
    await run(transfer);
    await run(deploy);
    const { labels = {} } = apis.resources.get(`pubsub/${FUNCTION_SUBSCRIPTION}`) ?? {};
    // With gcloud, the label stays. It has no effect once the function exists.
    if (tool === 'terraform') assert.doesNotMatch(JSON.stringify(labels), /pending/);
    await run(cleanUp);

    await until(
      async () => {
        await messaging.work('worker-2');
        // The backlog omits a message that is being pushed to the function.
        return messaging.isDrained() && messaging.handled.length >= messaging.published.length - 2;
      },
      'every subscription is empty',
      50,
    );
    // The first two messages were published before `worker` existed.
    assert.deepEqual(messaging.handled.toSorted(), messaging.published.slice(2).toSorted());
  });
}
