/** Deploys a file with `extends`, with Terraform, Google's provider and fake Google APIs. */
import assert from 'node:assert/strict';
import { globSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { fullOnly } from 'pubsub-guarantees/src/fixtures/depth.ts';
import { PROJECT, PROJECT_NUMBER } from '../google/projects.ts';
import { googleApis, needsProvider } from '../google/server.ts';
import { userProject } from './without-desk.ts';

const PRODUCTION = `project: ${PROJECT}
region: europe-west1
alerts: { channels: [] }
serviceAccount: app@${PROJECT}.iam.gserviceaccount.com
subscribers:
  billing: { topic: orders }
  mailer: { topic: orders }
`;
const STAGING = `extends: pubsub-guarantees.yaml
project: shop-staging
serviceAccount: null
alerts: false
subscribers: { mailer: null }
`;
const OPTIONS = { config: 'staging.yaml', yes: true } as const;

async function setUp(t: TestContext, staging: string) {
  const apis = await googleApis();
  // Stubs `sleep`, which the Terraform modules use to wait for IAM grants.
  const project = await userProject(apis.environment, { sleep: '#!/bin/sh\n' });
  t.after(async () => Promise.all([project.close(), apis.close()]));
  writeFileSync(join(project.folder, OPTIONS.config), staging);
  return { apis, project };
}

describe('a staging file that extends the production file', needsProvider, () => {
  test('deploys to a second project with no call to the first', fullOnly, async (t) => {
    const { apis, project } = await setUp(t, STAGING);
    apis.resources.set('cloudresourcemanager/projects/shop-staging', {
      projectId: 'shop-staging',
      projectNumber: '555555555555',
      lifecycleState: 'ACTIVE',
    });
    const { code, output } = await project.deploy(PRODUCTION, OPTIONS);
    assert.equal(code, 0, output);

    assert.ok(apis.resources.has('pubsub/projects/shop-staging/subscriptions/billing'));
    assert.ok(!apis.resources.has('pubsub/projects/shop-staging/subscriptions/mailer'));
    for (const { path, query, body } of apis.calls)
      assert.doesNotMatch(
        JSON.stringify([path, [...query], body]),
        new RegExp(`${PROJECT}|${PROJECT_NUMBER}`),
      );
    assert.deepEqual(apis.strays, []);
    assert.deepEqual(globSync('*.tfstate', { cwd: project.folder }), ['staging.tfstate']);
    assert.deepEqual(readdirSync(join(project.folder, '.pubsub-guarantees/deploy')), ['staging']);
  });

  test('can neither deploy nor destroy without its own project', fullOnly, async (t) => {
    const { apis, project } = await setUp(t, 'extends: pubsub-guarantees.yaml');
    for (const options of [OPTIONS, { ...OPTIONS, destroy: true } as const]) {
      const { code, output } = await project.deploy(PRODUCTION, options);
      assert.equal(code, 1, output);
      assert.match(output, /staging\.yaml:1: each environment needs its own project/);
    }
    assert.deepEqual(apis.calls, []);
  });
});
