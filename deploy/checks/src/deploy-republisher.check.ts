/** Tests `deploy` with a republisher that is built for Cloud Run, with Google's provider and fake Google APIs. */
import assert from 'node:assert/strict';
import { after, describe, test } from 'node:test';
import { fullOnly } from 'pubsub-guarantees/src/fixtures/depth.ts';
import { userProject } from './deploy-command/without-desk.ts';
import { at, text } from './facts/values.ts';
import { pushImage } from './google/builds.ts';
import { googleApis, needsProvider } from './google/server.ts';

const CONFIG = `project: demo-project
region: europe-west1
alerts: false
topics: { orders: { existing: true } }
subscribers: { billing: { topic: orders, later: true } }
republisher: { platform: cloud-run }
`;
const SERVICE = 'run/projects/demo-project/locations/europe-west1/services/republisher';

const apis = await googleApis(undefined, { newProject: true });
// Stubs `sleep`, which the Terraform modules use to wait for IAM grants.
const project = await userProject(apis.environment, { sleep: '#!/bin/sh\n' });
after(async () => Promise.all([project.close(), apis.close()]));

async function deploy(...args: Parameters<typeof project.deploy>): Promise<string> {
  const { code, output } = await project.deploy(...args);
  assert.equal(code, 0, output);
  return output;
}

const builds = () => apis.calls.filter(({ path }) => path.endsWith('builds:submit'));
const deployedImage = (): string => text(at(apis.resources.get(SERVICE), 'template', 'containers', 'image'));
function deleteResources(pattern: RegExp): void {
  for (const key of apis.resources.keys()) if (pattern.test(key)) apis.resources.delete(key);
}

describe('deploy with the republisher on Cloud Run', { skip: fullOnly.skip || needsProvider.skip }, () => {
  test('a dry run without credentials plans the build and calls no API', async () => {
    const output = await deploy(CONFIG, { dryRun: true }, { GOOGLE_OAUTH_ACCESS_TOKEN: '' });
    assert.match(output, /build {3}image republisher/);
    assert.deepEqual([...apis.calls, ...apis.strays], []);
  });

  test('one command deploys the built image by digest to a project without App Engine', async () => {
    const name = 'projects/demo-project/topics/orders';
    apis.resources.set(`pubsub/${name}`, { name });
    await deploy(CONFIG, { yes: true });
    assert.match(deployedImage(), /\/republisher@sha256:[\da-f]{64}$/);
    assert.equal(at(apis.resources.get(SERVICE), 'scaling', 'maxInstanceCount'), 10);
    assert.ok(!apis.resources.has('appengine/apps/demo-project'));
  });

  test("Pub/Sub's service agent is created before its grants, although the file has no new topic", () => {
    const creation = apis.calls.findIndex(({ path }) => /pubsub.*:generateServiceIdentity$/.test(path));
    const grant = apis.calls.findIndex(({ body }) => JSON.stringify(body).includes('@gcp-sa-pubsub'));
    assert.ok(creation >= 0 && creation < grant);
  });

  test('the second plan is empty', async () => {
    assert.match(await deploy(CONFIG, { dryRun: true }), /No changes/);
  });

  test('a service that is created again gets the built image, although its tag has moved', async () => {
    const image = deployedImage();
    pushImage(apis.resources, text(builds()[0]?.body['imageUri']), 'another program');
    deleteResources(/^run\//);
    await deploy(CONFIG, { yes: true });
    assert.deepEqual([deployedImage(), builds().length], [image, 1]);
  });

  test('a plan that builds another image does not update the service', async () => {
    const output = await deploy(`${CONFIG}desk: { users: [on-call@demo-project.appspotmail.com] }`, {
      dryRun: true,
    });
    assert.match(output, /build {3}image desk/);
    assert.doesNotMatch(output, /Cloud Run service republisher/);
  });

  test('another build replaces the digest', async () => {
    const image = deployedImage();
    deleteResources(/^artifactregistry\//);
    await deploy(CONFIG, { yes: true });
    assert.match(deployedImage(), /@sha256:/);
    assert.notEqual(deployedImage(), image);
  });
});
