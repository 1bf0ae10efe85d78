/**
 * Runs "Change a subscriber's topic" with Google's provider, and its variant for a function with the real gcloud. The
 * fake APIs store no messages, so a resource counts as keeping its data if no call deletes it.
 * tests/src/app/topic-change.test.ts follows the messages.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { blocksRunBy } from '../../../examples/src/code-blocks.ts';
import { addAccount } from './deploy-command/own-resources.ts';
import { openPartlyRealProject } from './deploy-command/without-readers.ts';
import { needsGcloud, needsProvider } from './google/server.ts';

const [printedConfig = '', command = ''] = blocksRunBy('docs/deploy/changes.md', import.meta.url);

const P = 'projects/demo-project';
const HEAD = 'project: demo-project\nregion: europe-west1\nalerts: false\n';
const REAL_CALLS =
  '^pubsub [a-z]+ (list|(describe|create|update|delete|seek) (orders|billing)[^ ]*|[a-z-]+ billing-push) ';
/** gcloud cannot deploy a subscriber. The policy gives the function a return topic. */
const FUNCTION_CONFIG = `functions:
  billing: { kind: delay, from: orders-v2, to: due, expire: { after: 1h } }
`;

for (const [tool, config, subscription] of [
  ['terraform', `${printedConfig}republisher: { platform: cloud-run }\n`, 'billing'],
  ['gcloud', FUNCTION_CONFIG, 'billing-push'],
] as const) {
  void test(`with ${tool}, a topic change replaces only the subscription of that topic`, {
    skip: (tool === 'terraform' && needsProvider.skip) || needsGcloud.skip,
  }, async (t) => {
    const { apis, project } = await openPartlyRealProject(t, tool, REAL_CALLS);
    // The fake gcloud creates the function's account, and the real gcloud grants it a role.
    if (tool === 'gcloud') addAccount(apis.resources, 'billing-run@demo-project.iam.gserviceaccount.com');
    const deploy = async (file: string, expectedCode: number, retire: readonly string[] = []) => {
      const options = { yes: true, retire, ...(tool === 'gcloud' && { with: tool }) } as const;
      const { code, output } = await project.deploy(HEAD + file, options);
      assert.equal(code, expectedCode, output);
      return output;
    };
    const resourceOf = (id: string) => apis.resources.get(`pubsub/${P}/subscriptions/${id}`);
    const bindingsOf = (id: string) =>
      [...apis.resources]
        .filter(([key]) => key.startsWith(`pubsub/${P}/subscriptions/${id}:`))
        .flatMap(([, { bindings }]) => bindings);

    await deploy(config.replace('orders-v2', 'orders'), 0);
    const oldBindings = bindingsOf(subscription);
    assert.notDeepEqual(oldBindings, []);
    assert.match(await deploy(config, 1), /changes\.md#change-a-subscribers-topic.*--retire billing\n/s);

    const earlierCalls = apis.calls.length;
    await deploy(config, 0, /^npx pubsub-guarantees deploy --retire (\S+)\n$/.exec(command)?.slice(1));
    const deletedPaths = apis.calls
      .slice(earlierCalls)
      .filter(({ api, method }) => method === 'DELETE' && ['pubsub', 'firestore', 'cloudtasks'].includes(api))
      .map(({ path }) => path);
    assert.deepEqual(deletedPaths, [`${P}/subscriptions/${subscription}`]);
    assert.deepEqual(
      [subscription, 'billing-return', 'billing-dead-letters'].map((id) => resourceOf(id)?.['topic']),
      ['orders-v2', 'billing-return', 'billing-dead-letters'].map((id) => `${P}/topics/${id}`),
    );
    assert.deepEqual(bindingsOf(subscription), oldBindings, 'the new subscription must get the same grants');
    assert.deepEqual(apis.strays, []);
  });
}
