/**
 * Tests `pubsub-guarantees deploy --with gcloud` from deployment to removal, with the real gcloud and fake Google APIs.
 * A deployment makes over 100 gcloud calls, so the later steps run concurrently on copies of the project.
 */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { fullOnly } from 'pubsub-guarantees/src/fixtures/depth.ts';
import type { UserProject } from './deploy-command/user-project.ts';
import { userProject } from './deploy-command/without-readers.ts';
import type { Options, Resources } from './google/cloud.ts';
import { googleApis, needsGcloud } from './google/server.ts';

const ONE = `project: demo-project
region: europe-west1
alerts: false
functions:
  later: { kind: delay, from: orders, to: due, maxInstances: 3 }
`;
const BOTH = `${ONE}  once: { kind: dedup, from: orders, to: due, env: { STRICT_ATTRIBUTES: harmful } }\n`;
const PLACE = 'projects/demo-project/locations/europe-west1';
const QUEUE = `cloudtasks/${PLACE}/queues/delay`;
const RUN_SERVICE = `run/${PLACE}/services/later`;
const APP_SERVICE = 'appengine/apps/demo-project/services/republisher';
const PROJECT_POLICY = 'cloudresourcemanager/projects/demo-project:policy';
const APP_ACCOUNT = 'serviceAccount:demo-project@appspot.gserviceaccount.com';

type Binding = Readonly<{ role: string; members?: readonly string[] }>;

/** Every resource and grant, except enabled APIs, revisions and uploaded sources. */
const inventory = (resources: Resources): readonly string[] =>
  [...resources]
    .filter(([key]) => !/^serviceusage|\/(o|revisions)\//.test(key))
    .flatMap(([key, { bindings = [] }]) =>
      key.endsWith(':policy')
        ? (bindings as readonly Binding[]).flatMap(({ role, members = [] }) =>
            members.map((member) => `${role} ${member}`),
          )
        : [key.replace(/\/v[\da-f]{12}$/, '/VERSION')],
    )
    .toSorted();

async function open(t: TestContext, from: Resources, options?: Options) {
  const apis = await googleApis(undefined, options);
  for (const [key, resource] of from) apis.resources.set(key, structuredClone(resource));
  const project = await userProject(apis.environment);
  t.after(async () => Promise.all([project.close(), apis.close()]));
  const deploy = async (config: string, more: Parameters<UserProject['deploy']>[1] = {}) => {
    const { code, output } = await project.deploy(config, { with: 'gcloud', yes: true, ...more });
    assert.equal(code, 0, output.slice(-3_000));
    assert.deepEqual(apis.strays, []);
    return output;
  };
  return { resources: apis.resources, calls: apis.calls, deploy };
}

async function deployAfterRollback(t: TestContext, deployed: Resources): Promise<void> {
  const { resources, deploy } = await open(t, deployed);
  const old = `${APP_SERVICE}/versions/old`;
  const traffic = [{ type: 'TRAFFIC_TARGET_ALLOCATION_TYPE_REVISION', revision: 'old', percent: 100 }];
  const envVariables = { ALLOWED_TOPICS: 'due', DEAD_LETTER_TOPIC: 'lost' };
  resources
    .set(RUN_SERVICE, { ...resources.get(RUN_SERVICE), traffic })
    .set(old, { id: 'old', name: old.replace('appengine/', ''), envVariables })
    .set(APP_SERVICE, { ...resources.get(APP_SERVICE), split: { allocations: { old: 1 } } });
  await deploy(BOTH);
  assert.deepEqual(resources.get(RUN_SERVICE)?.['traffic'], deployed.get(RUN_SERVICE)?.['traffic']);
  assert.doesNotMatch(JSON.stringify(resources.get(APP_SERVICE)?.['split']), /"old"/);
  assert.deepEqual(inventory(resources), [...inventory(deployed), old].toSorted());
}

async function retireAndAdd(t: TestContext, deployed: Resources): Promise<void> {
  const { resources, deploy } = await open(t, deployed);
  await deploy(ONE, { retire: ['once'] });
  assert.doesNotMatch(inventory(resources).join('\n'), /\/once(-push)?$/m);
  await deploy(BOTH);
  assert.deepEqual(inventory(resources), inventory(deployed));
}

async function destroyAndDeploy(
  t: TestContext,
  deployed: Resources,
  empty: readonly string[],
): Promise<void> {
  const { resources, calls, deploy } = await open(t, deployed);
  // Adds a grant that the config file does not need, such as a leftover from the function's previous kind.
  const policy = resources.get(PROJECT_POLICY);
  const extra = {
    role: 'roles/viewer',
    members: ['serviceAccount:once-run@demo-project.iam.gserviceaccount.com'],
  };
  resources.set(PROJECT_POLICY, { ...policy, bindings: [policy?.['bindings'] ?? [], extra].flat() });
  const output = await deploy(BOTH, { destroy: true, input: 'demo-project\n' });
  assert.match(
    output,
    /Kept:\n.*queue delay.*\n.*role republisher_tasks.*\n.*App Engine app.*\n.*default account/,
  );
  assert.deepEqual(
    inventory(resources).filter((each) => !empty.includes(each)),
    [
      QUEUE,
      'iam/projects/demo-project/roles/republisher_tasks',
      ...['artifactregistry.writer', 'logging.logWriter', 'storage.admin'].map(
        (role) => `roles/${role} ${APP_ACCOUNT}`,
      ),
    ],
  );
  assert.ok(calls.some(({ path, status }) => path.endsWith('/queues/delay:purge') && status === 200));
  await deploy(BOTH);
  assert.deepEqual(inventory(resources), inventory(deployed));
  assert.equal(resources.get(QUEUE)?.['state'], 'RUNNING');
}

test('deploy --with gcloud creates, updates and destroys a deployment', {
  skip: fullOnly.skip || needsGcloud.skip,
  concurrency: 3,
}, async (t) => {
  // Set a quota of one new service account every 15 seconds, which is low enough that even the slow gcloud exceeds it.
  const { resources, calls, deploy } = await open(t, new Map(), {
    accountsPerMinute: 1,
    now: () => Date.now() * 4,
  });
  const empty = inventory(resources);
  await deploy(BOTH);
  assert.ok(calls.some(({ status }) => status === 429));
  assert.partialDeepStrictEqual(resources.get(`cloudfunctions/${PLACE}/functions/later`), {
    buildConfig: { runtime: 'nodejs24' },
    serviceConfig: { maxInstanceCount: 3 },
  });
  await Promise.all([
    t.test('redeploying after a rollback only moves the traffic back to the current versions', async (step) =>
      deployAfterRollback(step, resources),
    ),
    t.test('a function can be retired and added again', async (step) => retireAndAdd(step, resources)),
    t.test(
      '--destroy leaves only the resources that it lists as kept, and a new deployment succeeds',
      async (step) => destroyAndDeploy(step, resources, empty),
    ),
  ]);
});
