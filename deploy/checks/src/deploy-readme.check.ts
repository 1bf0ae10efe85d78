/** Deploys the README's config file to fake Google APIs, with Google's provider and with the real gcloud. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fullOnly } from 'pubsub-guarantees/src/fixtures/depth.ts';
import { codeBlocks } from '../../../examples/src/code-blocks.ts';
import { type UserProject, userProject } from './deploy-command/user-project.ts';
import { at, text } from './facts/values.ts';
import { backlogReply } from './google/backlogs.ts';
import { type GoogleApis, googleApis, needsGcloud, needsProvider } from './google/server.ts';

const FILE =
  codeBlocks('README.md')
    .find(({ language }) => language === 'yaml')
    ?.code.replace('my-shop', 'demo-project')
    .replace('example.com', 'demo-project.appspotmail.com') ?? '';
const SUBSCRIPTIONS = 'pubsub/projects/demo-project/subscriptions';
const FUNCTIONS = ['orders-once', 'reminders', 'parcels'];
const DEAD_LETTER_IDS = [...FUNCTIONS, 'republisher'].map((name) => `${name}-dead-letters`);
/** Dead letters wait, and the return subscriptions are empty. */
const BACKLOGS = Object.fromEntries([
  ...DEAD_LETTER_IDS.map((id) => [id, 3]),
  ...FUNCTIONS.map((name) => [`${name}-return`, 0]),
]);

/** The fake APIs hold no messages, so this checks each call and setting that could drop one. */
async function checkRetiredDesk(project: UserProject, apis: GoogleApis): Promise<void> {
  const listChanges = (start: number): readonly string[] =>
    apis.calls
      .slice(start)
      .filter(({ method, path }) => method !== 'GET' && !/:(getIamPolicy|testIamPermissions)$/.test(path))
      .map(({ method, path }) => `${method} ${path}`);
  const deploy = async (retire: readonly string[]): Promise<string> => {
    const { code, output } = await project.deploy(`${FILE}\ndesk: false\n`, { yes: true, retire });
    assert.equal(code, 0, output.slice(-3_000));
    return output;
  };
  const start = apis.calls.length;
  await deploy(['desk']);
  assert.deepEqual(
    listChanges(start)
      .filter((call) => /-dead-letters(?!:setIamPolicy)(:\w+)?$/.test(call))
      .toSorted(),
    DEAD_LETTER_IDS.map((id) => `PATCH projects/demo-project/subscriptions/${id}`).toSorted(),
  );
  for (const id of DEAD_LETTER_IDS) {
    const subscription = apis.resources.get(`${SUBSCRIPTIONS}/${id}`);
    assert.deepEqual(
      [
        at(subscription, 'pushConfig', 'pushEndpoint'),
        at(subscription, 'retryPolicy', 'minimumBackoff'),
        at(subscription, 'expirationPolicy', 'ttl') || 'never',
        at(subscription, 'messageRetentionDuration'),
      ],
      [undefined, undefined, 'never', '2678400s'],
      id,
    );
  }

  const retiredResources = structuredClone(apis.resources);
  assert.match(await deploy([]), /No changes\./);
  assert.deepEqual(apis.resources, retiredResources);
  assert.deepEqual(apis.strays, []);
}

for (const [tool, choice, skip] of [
  ['Terraform', {}, needsProvider.skip],
  ['gcloud', { with: 'gcloud' }, fullOnly.skip || needsGcloud.skip],
] as const) {
  test(`${tool} deploys the README's file with Desk's worker and the return topics`, { skip }, async (t) => {
    // This project already has an App Engine app. The stub of `sleep` skips the waits for IAM grants.
    const apis = await googleApis((call) => backlogReply(call, BACKLOGS));
    const project = await userProject(apis.environment, { sleep: '#!/bin/sh\n' });
    t.after(async () => Promise.all([project.close(), apis.close()]));
    const { code, output } = await project.deploy(FILE, {
      ...choice,
      yes: true,
    });
    assert.equal(code, 0, output.slice(-3_000));
    assert.deepEqual(apis.strays, []);
    const endpointOf = (id: string) =>
      text(at(apis.resources.get(`${SUBSCRIPTIONS}/${id}`), 'pushConfig', 'pushEndpoint'));
    for (const name of FUNCTIONS) {
      assert.match(endpointOf(`${name}-dead-letters`), /^https:.*desk/, name);
      assert.equal(endpointOf(`${name}-return`), endpointOf(`${name}-push`), name);
    }
    if (tool === 'Terraform')
      await t.test('--retire desk turns the dead-letter subscriptions to pull in place', async () =>
        checkRetiredDesk(project, apis),
      );
  });
}
