/** Tests the checks against other deployments, with the fake Google APIs. deploy-teams.check.ts uses real plans. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { findLeftovers } from '../../../src/deploy/plan/existing-resources.ts';
import { namesOf } from '../../../src/deploy/gcloud/gcloud-names.ts';
import { EMPTY_INVENTORY } from '../../../src/deploy/gcloud/gcloud-inventory.ts';
import { GoogleProject } from '../../../src/deploy/google/google-project.ts';
import { requireNoLoss } from '../../../src/deploy/loss-refusal.ts';
import { findSharedResources } from '../../../src/deploy/terraform/other-deployments.ts';
import { load } from '../../../src/config/config-fixture.ts';
import { googleApis } from '../google/server.ts';

const P = 'projects/demo-project';
const OWNER = { 'pubsub-guarantees-deployment': 'billing' };
const UNNAMED = {
  ...load('subscribers: { one: { topic: orders } }'),
  project: 'demo-project',
  region: 'europe-west1',
};
const NAMED = { ...UNNAMED, deployment: 'billing' };

const { resources, environment, close } = await googleApis();
after(close);
const { origin } = new URL(environment['GOOGLE_PUBSUB_CUSTOM_ENDPOINT']!);
const google = new GoogleProject('demo-project', {
  getToken: async () => 'made-up-token',
  customEndpoint: (api, version) => `${origin}/${api}/${version}/`,
});

const planOf = (type: string, change: object) => ({
  resource_changes: [{ address: type, type, change: { actions: ['create'], before: null, ...change } }],
});

test('a taken account is reported with the remedy', async () => {
  const email = 'guarantees-app@demo-project.iam.gserviceaccount.com';
  resources.set(`iam/${P}/serviceAccounts/${email}`, { email });
  const plan = planOf('google_service_account', { after: { account_id: 'guarantees-app' } });
  await assert.rejects(
    findLeftovers(google, plan, 'state'),
    /serviceAccounts\/guarantees-app\n.*deployment: NAME/s,
  );
});

test('only the deployment that left a pending topic imports it', async () => {
  resources.set(`pubsub/${P}/topics/orders`, { labels: { ...OWNER, 'pubsub-guarantees-pending': 'true' } });
  const find = async (labels: object) =>
    findLeftovers(
      google,
      planOf('google_pubsub_topic', { after: { name: 'orders', effective_labels: labels } }),
      'state',
    );
  assert.equal((await find(OWNER)).length, 1);
  await assert.rejects(find({}), /topics\/orders \(deployment billing\)/);
});

test('a queue in use stops a named deployment, and is a warning for an unnamed one', async () => {
  const id = `${P}/locations/europe-west1/queues/wake`;
  const plan = planOf('google_cloud_tasks_queue', {
    actions: ['no-op'],
    before: { id, name: 'wake' },
    importing: {},
  });
  resources.set(`cloudtasks/${id}`, { name: id });
  assert.deepEqual(await findSharedResources(google, NAMED, plan, []), []);
  const bindings = [{ role: 'roles/cloudtasks.enqueuer', members: ['group:shop@example.com'] }];
  resources.set(`cloudtasks/${id}:policy`, { bindings });
  for (const config of [NAMED, UNNAMED]) {
    const losses = await findSharedResources(google, config, plan, []);
    assert.throws(
      () => requireNoLoss(losses, []),
      /shop@example.com uses the existing queue wake.*--accept queues\/wake$/s,
    );
  }
});

test("a named deployment does not create Postgres in another deployment's peering range", async () => {
  const plan = planOf('google_sql_database_instance', { after: {} });
  const losses = await findSharedResources(google, NAMED, plan, ['guarantees-peering']);
  assert.throws(() => requireNoLoss(losses, []), /deleted with another deployment/);
  for (const ranges of [[], ['guarantees-billing-peering'], ['google-managed-services']])
    assert.deepEqual(await findSharedResources(google, NAMED, plan, ranges), []);
});

test("the gcloud route does not take a named deployment's function for a retired one", () => {
  const accounts = new Map(
    ['old', 'theirs'].map((name) => [`${name}-run`, { email: '', title: `Runs the function ${name}` }]),
  );
  const topics = new Map([['theirs-dead-letters', { name: 'theirs-dead-letters', labels: OWNER }]]);
  const { functions } = namesOf(UNNAMED, accounts, { ...EMPTY_INVENTORY, topics });
  assert.deepEqual(functions, ['old', 'desk-worker']);
});
