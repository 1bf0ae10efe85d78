/** Tests `deploy` through the life of a service, with Terraform, Google's provider and fake Google APIs. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import { fullOnly } from 'pubsub-guarantees/src/fixtures/depth.ts';
import { userProject } from './deploy-command/without-desk.ts';
import { objectOf, type Reply, stringOf } from './google/call.ts';
import { assertCallsDescribed } from './google/described-calls.ts';
import { googleApis, needsProvider } from './google/server.ts';

const PULL = `project: demo-project
region: europe-west1
alerts: false
subscribers: { billing: { topic: orders, inOrder: true, later: true } }
`;
const PUSH = `${PULL}desk: { users: [on-call@demo-project.appspotmail.com] }
build: { env: { SITE: shop.example } }
services:
  mail-worker: { command: node main.mjs, subscribers: [billing] }
  relay: { command: node main.mjs, alwaysOn: true }
`;
const YES = { yes: true } as const;

let buildReply: Reply | undefined;
const apis = await googleApis(({ api }) => (api === 'cloudbuild' ? buildReply : undefined));
// Stubs `sleep`, which the Terraform modules use to wait for IAM grants.
const project = await userProject(apis.environment, { sleep: '#!/bin/sh\n' });
after(async () => Promise.all([project.close(), apis.close()]));

const write = (file: string, text: string): void => writeFileSync(join(project.folder, file), text);
for (const file of ['main.mjs', 'package.json', 'package-lock.json']) write(file, '{}');

async function exitsWith(expected: number, ...args: Parameters<typeof project.deploy>): Promise<string> {
  const { code, output } = await project.deploy(...args);
  assert.equal(code, expected, output);
  return output;
}

const buildCount = (): number => apis.calls.filter(({ path }) => path.endsWith('builds:submit')).length;
const endpoint = () =>
  objectOf(apis.resources.get('pubsub/projects/demo-project/subscriptions/billing')?.['pushConfig'])[
    'pushEndpoint'
  ];

describe('deploy with services', needsProvider, () => {
  test('a dry run without credentials plans the builds and calls no API', async () => {
    const output = await exitsWith(0, PUSH, { dryRun: true }, { GOOGLE_OAUTH_ACCESS_TOKEN: '' });
    assert.match(output, /^mail-worker:\n( {2}.*\n)* {2}create {2}Cloud Run service mail-worker$/m);
    assert.match(output, /create {2}Cloud Run worker pool relay$/m);
    assert.match(output, /build {3}image desk\n {2}build {3}image services$/m);
    assert.deepEqual([...apis.calls, ...apis.strays], []);
  });

  test("a service's missing secret stops the deployment before the plan", async () => {
    const config = PUSH.replace('alwaysOn: true', 'env: { KEY: { secret: absent } }');
    assert.match(await exitsWith(1, config, YES), /yaml:9: the secret "absent" does not exist/);
  });

  test('a failed build names its reason and its log, and the subscriber still pulls', async () => {
    await exitsWith(0, PULL, YES);
    buildReply = [200, { status: 'FAILURE', failureInfo: { detail: 'npm ci exited with 1' } }];
    const output = await exitsWith(1, PUSH, YES);
    buildReply = undefined;
    assert.match(output, /Build log: https:\S+\nThe build ended with FAILURE. npm ci exited with 1/);
    assert.equal(endpoint(), undefined);
  });

  test('the next deployment builds again, and changes to push without --retire', async () => {
    const output = await exitsWith(0, PUSH, YES);
    assert.equal(buildCount(), 4);
    assert.match(output, /billing changes from pull to push/);
    assert.match(
      output,
      /relay: always on, without a URL\n {4}runs as relay-run@.*\n {4}read its log: .*\n\nDesk: https:\/\/desk-operate/,
    );
    assert.match(stringOf(endpoint()), /^https:\/\/mail-worker-/);
  });

  test("only the services' build gets the variables of the build plan", () => {
    const calls = apis.calls.filter(({ path }) => path.endsWith('builds:submit'));
    const settingsOf = (image: string) =>
      calls.find(({ body }) => stringOf(body['imageUri']).includes(`/${image}:`))?.body['buildpackBuild'];
    assert.deepEqual(settingsOf('services'), {
      environmentVariables: { GOOGLE_RUNTIME: 'nodejs', SITE: 'shop.example' },
    });
    assert.deepEqual(settingsOf('desk'), { environmentVariables: {} });
    assertCallsDescribed(calls);
  });

  test('the state and the plan hold no access token', () => {
    for (const file of [
      'pubsub-guarantees.tfstate',
      '.pubsub-guarantees/deploy/pubsub-guarantees/terraform/plan.txt',
    ]) {
      const text = readFileSync(join(project.folder, file), 'utf8');
      assert.match(text, /terraform_data/);
      assert.ok(!text.includes(apis.environment['GOOGLE_OAUTH_ACCESS_TOKEN']!), file);
    }
  });

  test('only a change of the source builds the image again', fullOnly, async () => {
    assert.match(await exitsWith(0, PUSH, { dryRun: true }), /No changes/);
    write('main.mjs', ';');
    const output = await exitsWith(0, PUSH, YES);
    assert.match(output, /update {2}Cloud Run service mail-worker/);
    assert.equal(buildCount(), 5);
  });

  test("removing the services and Desk's pages needs no --retire", fullOnly, async () => {
    const output = await exitsWith(0, `${PULL}desk: true\n`, YES);
    assert.match(output, /billing changes from push to pull[^]*Run your own code/);
    assert.equal(endpoint(), undefined);
  });

  test('--destroy removes the services and their images, without the source', fullOnly, async () => {
    await exitsWith(0, PUSH, YES);
    write('package.json', 'invalid');
    const output = await exitsWith(0, PUSH, { destroy: true, input: 'demo-project\n' });
    assert.match(output, /image repository pubsub-guarantees/);
    assert.deepEqual(
      [...apis.resources.keys()].filter((key) => /^(run|artifactregistry|cloudscheduler)\//.test(key)),
      [],
    );
    assert.deepEqual(apis.strays, []);
  });
});
