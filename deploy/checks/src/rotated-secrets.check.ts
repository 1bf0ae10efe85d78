/** Tests which programs get a new revision after the rotation of a store's secret, with the real Terraform and gcloud. */
import assert from 'node:assert/strict';
import { describe, test, type TestContext } from 'node:test';
import { fullOnly } from 'pubsub-guarantees/src/fixtures/depth.ts';
import { userProject } from './deploy-command/user-project.ts';
import { lastPart, stringOf } from './google/call.ts';
import { googleApis, needsGcloud, needsProvider } from './google/server.ts';

const PROJECT = 'projects/demo-project';

const configWith = (desk: string): string => `project: demo-project
region: europe-west1
alerts: false
desk: ${desk}
stores: { redis: { secret: redis-url } }
functions:
  cached: { kind: dedup, from: raw, to: clean, store: redis }
  plain: { kind: dedup, from: clean, to: done }
subscriptions: { invoices: { topic: done } }
`;

/** Skips the settings of Firestore's fields, which are half of a small deployment's commands. */
const GCLOUD_WITHOUT_FIELDS = `#!/bin/sh
case "$*" in firestore*" fields "*) exit 0 ;; esac
PATH=\${PATH#*:} exec gcloud "$@"
`;

async function setUp(t: TestContext, config: string, tool: Readonly<{ with?: 'gcloud' }> = {}) {
  const apis = await googleApis(undefined, { settled: true });
  const project = await userProject(apis.environment, {
    sleep: '#!/bin/sh\n',
    gcloud: GCLOUD_WITHOUT_FIELDS,
  });
  t.after(async () => {
    await Promise.all([project.close(), apis.close()]);
    assert.deepEqual(apis.strays, []);
  });
  const secret = `${PROJECT}/secrets/redis-url`;
  apis.resources.set(`secretmanager/${secret}`, { name: secret });
  const addVersion = (number: number): void => {
    const name = `${secret}/versions/${number}`;
    apis.resources.set(`secretmanager/${name}`, { name, state: 'ENABLED' });
  };
  const listRevisions = () => [...apis.resources].filter(([key]) => /^run\/.*\/revisions\//.test(key));
  /** Returns the programs that got a new revision. */
  const deploy = async (): Promise<readonly string[]> => {
    const before = new Map(listRevisions());
    const { code, output } = await project.deploy(config, { ...tool, yes: true });
    assert.equal(code, 0, output.slice(-3_000));
    const added = listRevisions().filter(([key]) => !before.has(key));
    return added.map(([, { service }]) => lastPart(stringOf(service))).toSorted();
  };
  addVersion(1);
  await deploy();
  return { addVersion, deploy };
}

describe("a store's rotated secret", { concurrency: true }, () => {
  test('Terraform starts one revision of each program that mounts it', needsProvider, async (t) => {
    const { addVersion, deploy } = await setUp(
      t,
      configWith('{ users: [on-call@demo-project.appspotmail.com] }'),
    );
    addVersion(2);
    assert.deepEqual(await deploy(), ['cached', 'desk-operate', 'desk-worker']);
    assert.deepEqual(await deploy(), []);
  });

  // This route deploys every function on each run.
  test('gcloud starts a revision of every function', {
    skip: fullOnly.skip || needsGcloud.skip,
  }, async (t) => {
    const { addVersion, deploy } = await setUp(t, configWith('true'), { with: 'gcloud' });
    addVersion(2);
    assert.deepEqual(await deploy(), ['cached', 'desk-worker', 'plain']);
  });
});
