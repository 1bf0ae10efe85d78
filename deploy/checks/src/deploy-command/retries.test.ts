/** Tests the retries of the calls that `deploy` makes itself. Waits are recorded and take no real time. */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { deleteService } from '../../../src/deploy/plan/app-engine.ts';
import { subscribeEarly } from '../../../src/deploy/plan/early-subscriptions.ts';
import { GoogleProject } from '../../../src/deploy/google/google-project.ts';
import { PENDING_LABEL } from '../../../src/deploy/plan/plan.ts';
import { runPreflight } from '../../../src/deploy/preflight/preflight.ts';
import { Rollout } from '../../../src/deploy/terraform/rollout.ts';
import type { TerraformRoot } from '../../../src/deploy/terraform/terraform-root.ts';
import { buildImage, runMigration } from '../../../src/deploy/terraform/terraform-step.ts';
import { deleteInstances } from '../../../src/deploy/terraform/terraform-stores.ts';
import { isTransientError } from '../../../src/deploy/google/transient-errors.ts';
import { load } from '../../../src/config/config-fixture.ts';
import { failedPrecondition, failure, type Reply } from '../google/call.ts';
import { PROJECT_NUMBER } from '../google/projects.ts';
import { googleApis } from '../google/server.ts';

const P = 'projects/demo-project';
const PLACE = { project: 'demo-project', region: 'europe-west1' };
const OUTAGE = failure(503, 'UNAVAILABLE', 'Outage.');

async function open(t: TestContext, ...[intercept, options]: Parameters<typeof googleApis>) {
  const waits: number[] = [];
  const now = () => waits.reduce((sum, seconds) => sum + seconds * 1000, 0);
  const apis = await googleApis(intercept, { ...options, now });
  t.after(async () => apis.close());
  const { origin } = new URL(apis.environment['GOOGLE_PUBSUB_CUSTOM_ENDPOINT']!);
  const google = new GoogleProject(
    PLACE.project,
    {
      getToken: async () => 'made-up-token',
      customEndpoint: (api, version) => `${origin}/${api}/${version}/`,
    },
    { sleep: async (ms) => waits.push(ms / 1000), log: () => {} },
  );
  return { ...apis, google, waits, now };
}

const PLAN = {
  resource_changes: Object.entries({
    google_project_service: { service: 'run.googleapis.com' },
    google_cloud_run_v2_service: { name: 'worker' },
    google_pubsub_topic: { name: 'orders' },
    google_pubsub_subscription: { name: 'billing', topic: `${P}/topics/orders` },
  }).map(([type, after]) => ({ address: type, type, change: { actions: ['create'], before: null, after } })),
};

test("a new project's first subscription is created and readable before Terraform imports it", async (t) => {
  const { google, waits } = await open(t, undefined, { newProject: true, unreliable: true, operationMs: 1 });
  await subscribeEarly(google, PLAN);
  assert.ok(await google.get('pubsub', `${P}/subscriptions/billing`));
  assert.deepEqual(waits, [5, 10, 5, 5, 5, 5, 5]);
});

test('APIs are enabled and polled through v1, because the beta method is deprecated', async (t) => {
  const { google, calls } = await open(t, undefined, { newProject: true, operationMs: 1 });
  await subscribeEarly(google, PLAN);
  const used = calls.flatMap(({ api, method, version }) =>
    api === 'serviceusage' ? `${method} ${version}` : [],
  );
  assert.deepEqual([...new Set(used)], ['POST v1', 'GET v1']);
});

test('an existing topic counts as created only if it has the pending label', async (t) => {
  const { google, resources } = await open(t);
  resources.set(`pubsub/${P}/topics/orders`, {});
  await assert.rejects(subscribeEarly(google, PLAN), /already exists/);
  resources.set(`pubsub/${P}/topics/orders`, { labels: { [PENDING_LABEL]: 'true' } });
  assert.equal((await subscribeEarly(google, PLAN)).length, 2);
});

for (const [message, seconds] of [
  ['Billing is off.', 1],
  ['Rate limit exceeded.', 600],
] as const) {
  test(`nested retries report "${message}" after ${seconds} s`, async (t) => {
    const { google, now } = await open(t, () => failedPrecondition(message));
    await assert.rejects(subscribeEarly(google, PLAN), new RegExp(message));
    assert.equal(now(), seconds * 1000);
  });
}

test('a check does not wait for a disabled API', async (t) => {
  const { google, waits } = await open(t, undefined, { newProject: true });
  await assert.rejects(
    google.request('POST', 'run', `${P}/locations/a/services/b:testIamPermissions`, {}),
    /disabled/,
  );
  assert.deepEqual(waits, [1]);
});

test('a read waits for a quota and for a subnetwork', async (t) => {
  const { google, waits } = await open(t, undefined, { unreliable: true });
  assert.ok(await google.get('compute', `${P}/regions/europe-west1/subnetworks/default`));
  assert.deepEqual(waits, [5, 10]);
});

test('deletions outlast concurrent operations and an operation of 15 minutes', async (t) => {
  const { google, resources, waits } = await open(t, undefined, { unreliable: true, operationMs: 900_000 });
  const keys = ['appengine/apps/demo-project/services/main', `sqladmin/${P}/instances/main`];
  for (const key of keys) resources.set(key, { name: 'main' });
  await deleteService(google, 'main');
  const root = { forget: async () => {} } as unknown as TerraformRoot;
  await deleteInstances(google, root, [
    { type: 'google_sql_database_instance', attributes: { name: 'main' } },
  ]);
  assert.ok(!keys.some((key) => resources.has(key)));
  assert.deepEqual(
    waits.filter((seconds) => seconds !== 2),
    [5, 10, 5, 5, 5],
  );
});

test("a build request waits for its account, and then keeps Google's message", async (t) => {
  const { google, now } = await open(t, () => failure(404, 'NOT_FOUND', 'No such account.'));
  await assert.rejects(buildImage(google, { kind: 'build', ...PLACE, request: {} }), /No such account/);
  assert.equal(now(), 600_000);
});

test('a migration does not start twice after a lost response', async (t) => {
  const name = `${P}/locations/europe-west1/jobs/migrate/executions/first`;
  let starts = 0;
  const { google, resources } = await open(t, ({ path }) => {
    if (!path.endsWith(':run')) return undefined;
    starts += 1;
    resources.set(`run/${name}`, { name, conditions: [{ type: 'Completed', state: 'CONDITION_SUCCEEDED' }] });
    return OUTAGE;
  });
  resources.set(`run/${P}/locations/europe-west1/jobs/migrate`, {});
  await runMigration(google, { kind: 'migration', ...PLACE, job: 'migrate' });
  assert.equal(starts, 1);
});

test('an unreadable image is transient only in the repository of a deployment', () => {
  const text = 'Service Agent must have permission to read the image, europe-west1-docker.pkg.dev/shop';
  assert.ok(isTransientError(`${text}/pubsub-guarantees-staging/services:1.`));
  assert.ok(!isTransientError(`${text}/own/api:1.`));
});

test('a disabled API is reported with its project if that is not the target', async (t) => {
  let consumer = 'projects/999';
  const { google } = await open(t, ({ api }) =>
    api === 'appengine'
      ? failure(403, 'PERMISSION_DENIED', 'Off.', [{ reason: 'SERVICE_DISABLED', metadata: { consumer } }])
      : undefined,
  );
  const config = { ...load('subscribers: { billing: { topic: orders, later: true } }'), ...PLACE };
  assert.match((await runPreflight(google, config)).join(), /--project=999\n.*Off\./);
  consumer = `projects/${PROJECT_NUMBER}`;
  // The tool reports the missing app with its own remedy, unless another problem stops the deployment first.
  assert.doesNotMatch((await runPreflight(google, config)).join(), /App Engine|Off\./);
  const topics = load(
    'topics: { orders: { existing: true } }\nsubscribers: { billing: { topic: orders } }',
  ).topics;
  await assert.rejects(runPreflight(google, { ...config, topics }), /orders.*need an App Engine app/s);
});

test("a service's generation follows Cloud SQL's CA mode, and stays if the instance is unreadable", async (t) => {
  const { google, resources } = await open(t);
  const config = {
    ...load(`stores: { postgres: { secret: url, instance: "demo-project:europe-west1:main" } }
services: { api: { command: node api.mjs, public: true } }`),
    ...PLACE,
  };
  const isGen2 = async () =>
    JSON.stringify(await new Rollout(google, config).readVariable()).includes('"second_generation":true');
  assert.equal(await isGen2(), false);
  const rollout = new Rollout(google, config);
  await rollout.readVariable();
  assert.match([...rollout.notes].join(), /cannot read .*main.*deploy again/);
  resources.set(`run/${P}/locations/europe-west1/services/api`, {
    template: { executionEnvironment: 'EXECUTION_ENVIRONMENT_GEN2' },
  });
  assert.equal(await isGen2(), true);
  const modes = {
    GOOGLE_MANAGED_INTERNAL_CA: false,
    GOOGLE_MANAGED_CAS_CA: true,
    CUSTOMER_MANAGED_CAS_CA: true,
  };
  for (const [serverCaMode, expected] of Object.entries(modes)) {
    resources.set(`sqladmin/${P}/instances/main`, { settings: { ipConfiguration: { serverCaMode } } });
    assert.equal(await isGen2(), expected);
  }
});

test('an optional check becomes a warning after 15 seconds of an outage', async (t) => {
  const { google, now } = await open(t, ({ path }) =>
    path.includes('testIamPermissions') ? OUTAGE : undefined,
  );
  const config = { ...load('subscribers: { billing: { topic: orders } }'), ...PLACE };
  assert.match((await runPreflight(google, config)).join(), /warning: cannot check .*Outage/);
  assert.equal(now(), 15_000);
});

test("a secret's version becomes a warning after 15 seconds of an outage, and keeps its last value", async (t) => {
  let reply: Reply = [200, { name: `${P}/secrets/key/versions/2` }];
  const { google, now } = await open(t, ({ api }) => (api === 'secretmanager' ? reply : undefined));
  const config = load(
    'services: { api: { command: node api.mjs, public: true, env: { KEY: { secret: key } } } }',
  );
  const rollout = new Rollout(google, { ...config, ...PLACE });
  await rollout.readVariable();
  reply = OUTAGE;
  assert.match(JSON.stringify(await rollout.readVariable()), /key:2/);
  assert.match([...rollout.notes].join(), /rotated secret of api would go unnoticed/);
  assert.equal(now(), 15_000);
});

test('a deletion whose operation is missing succeeds only if the instance is gone', async (t) => {
  const key = `sqladmin/${P}/instances/main`;
  let isDeleting = false;
  const { google, resources, now } = await open(t, ({ method, path }) => {
    if (path.endsWith('/operations/forgotten')) return failure(404, 'NOT_FOUND', 'No such operation.');
    if (method !== 'DELETE') return undefined;
    if (isDeleting) resources.delete(key);
    return [200, { name: 'forgotten', status: 'PENDING' }];
  });
  resources.set(key, { name: 'main' });
  const root = { forget: async () => {} } as unknown as TerraformRoot;
  const instances = [{ type: 'google_sql_database_instance', attributes: { name: 'main' } }];
  await assert.rejects(deleteInstances(google, root, instances), /No such operation/);
  isDeleting = true;
  const startMs = now();
  await deleteInstances(google, root, instances);
  assert.ok(now() - startMs < 60_000);
});
