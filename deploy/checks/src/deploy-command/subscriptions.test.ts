/** Tests how `deploy` checks and plans `subscriptions`, `readers` and `publishers`, without Terraform or gcloud. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { planDeclaredSubscriptions } from '../../../src/deploy/gcloud/gcloud-declared.ts';
import { EMPTY_INVENTORY, type Inventory } from '../../../src/deploy/gcloud/gcloud-inventory.ts';
import { GoogleProject } from '../../../src/deploy/google/google-project.ts';
import { prepareDeclaredAdoption } from '../../../src/deploy/plan/declared-adoption.ts';
import { subscribeEarly } from '../../../src/deploy/plan/early-subscriptions.ts';
import { DECLARED_LABEL, DEPLOYMENT_LABEL, type ResourceChange } from '../../../src/deploy/plan/plan.ts';
import { describeRevokedRoles } from '../../../src/deploy/plan/shared-grants.ts';
import { runPreflight } from '../../../src/deploy/preflight/preflight.ts';
import { TERRAFORM_DEPLOYER } from '../../../src/deploy/terraform/terraform.ts';
import { load } from '../../../src/config/config-fixture.ts';
import { googleApis } from '../google/server.ts';
import type { JsonObject } from '../module.ts';

const P = 'projects/demo-project';
const TOPIC = `${P}/topics/unique`;
const FUNCTION = 'functions: { once: { kind: dedup, from: orders, to: unique } }\n';
const OWNED = { labels: { [DECLARED_LABEL]: 'gcloud' } };

// The deployer has no permission on the project.
const apis = await googleApis(({ path }) => (path === `${P}:testIamPermissions` ? [200, {}] : undefined), {
  settled: true,
});
after(async () => apis.close());
const google = new GoogleProject('demo-project', {
  getToken: async () => 'made-up-token',
  customEndpoint: (api, version) => `${apis.environment['HTTP_PROXY']}/${api}/${version}/`,
});
const configOf = (text: string) => ({ ...load(text), project: 'demo-project', region: 'europe-west1' });
const config = configOf(`${FUNCTION}subscriptions: { worker: { topic: unique } }`);

/** Stores a subscription in the fake APIs, and returns it as gcloud's inventory. */
function setSubscription(fields: JsonObject, id = 'worker'): Inventory {
  const live = { name: `${P}/subscriptions/${id}`, topic: TOPIC, ...fields };
  apis.resources.set(`pubsub/${live.name}`, live);
  return {
    ...EMPTY_INVENTORY,
    subscriptions: new Map([[id, { ...live, topic: 'unique', topicPath: live.topic }]]),
  };
}

function change(address: string, before: JsonObject | null, planned: JsonObject | null): ResourceChange {
  const actions = [...(before ? ['delete'] : []), ...(planned ? ['create'] : [])];
  return {
    address: `module.guarantees.${address}`,
    type: address.split('.')[0]!,
    change: { actions, before, after: planned },
  };
}

for (const [subject, fields, error] of [
  [
    "an unnamed deployment's label",
    { labels: { [DECLARED_LABEL]: 'terraform' } },
    /yaml:2: .*belongs to a deployment/,
  ],
  ["a named deployment's label", { labels: { [DEPLOYMENT_LABEL]: 'shop' } }, /the deployment "shop"/],
  [
    "another project's topic of the same name",
    { topic: 'projects/core/topics/unique' },
    /reads projects\/core/,
  ],
  ['a detached topic', { detached: true }, /has no topic any more/],
  ['undeclared exactly-once delivery', { enableExactlyOnceDelivery: true }, /Set `exactlyOnce: true`/],
] as const) {
  test(`neither route adopts a subscription with ${subject}`, async () => {
    await assert.rejects(planDeclaredSubscriptions(config, setSubscription(fields), ['worker']), error);
    await assert.rejects(prepareDeclaredAdoption(google, config, ['worker'], []), error);
  });
}

test('an adoption names the missing ordering and the expiry that it keeps', async () => {
  setSubscription({ expirationPolicy: { ttl: '86400s' } });
  const { imports, notes } = await prepareDeclaredAdoption(google, config, ['worker'], []);
  assert.partialDeepStrictEqual(imports, [{ id: `${P}/subscriptions/worker` }]);
  assert.match(notes.join(), /no message ordering.*expires after 86400s/s);
});

test('an adoption names the filter, the short retention and the push endpoint that it keeps', async () => {
  setSubscription({
    filter: 'attributes:paid',
    messageRetentionDuration: '600s',
    pushConfig: { pushEndpoint: 'https://shop.example/' },
  });
  const { notes } = await prepareDeclaredAdoption(google, config, ['worker'], []);
  assert.match(notes.join(), /filter: attributes:paid.*after 600s.*no reader can pull/s);
});

test('gcloud requires --adopt for a hand-made subscription, and rejects it for a missing subscription', async () => {
  await assert.rejects(planDeclaredSubscriptions(config, setSubscription({}), []), /add --adopt worker/);
  await assert.rejects(planDeclaredSubscriptions(config, EMPTY_INVENTORY, ['worker']), /does not exist/);
});

test('gcloud recognizes the subscription of a killed deployment, and names a change of exactly-once delivery', async () => {
  const inventory = setSubscription({ ...OWNED, enableExactlyOnceDelivery: true });
  const [planned] = await planDeclaredSubscriptions(config, inventory, []);
  assert.equal(planned?.action, 'update');
  assert.match(planned.note ?? '', /turns exactly-once delivery off/);
});

test('one edit cannot move a subscription between an entry and a function or subscriber', async () => {
  await assert.rejects(
    planDeclaredSubscriptions(config, setSubscription(OWNED, 'once-push'), []),
    /Retire it before/,
  );
  const state = [
    {
      block: 'module.guarantees.module.subscribers',
      type: 'google_pubsub_subscription',
      attributes: { name: 'worker' },
    },
  ];
  await assert.rejects(prepareDeclaredAdoption(google, config, ['worker'], state), /a deployed subscriber/);
});

test('the preflight rejects missing accounts and topics, and names the permissions for their grants', async () => {
  const text = `topics: { orders: { existing: true, publishers: [shpo@demo-project.iam.gserviceaccount.com] }, unique: {} }
subscriptions: { worker: { topic: unique, readers: [wroker@demo-project.iam.gserviceaccount.com] } }`;
  await assert.rejects(
    runPreflight(google, configOf(text)),
    /:1: the topic "orders" does not.*:1: the account "shpo@.*:2: the account "wroker@.*pubsub.subscriptions.setIamPolicy/s,
  );
});

test('Terraform rejects an ID with a percent sign before it plans', () => {
  const file = configOf(`${FUNCTION}subscriptions: { a%41: { topic: unique } }`);
  assert.throws(() => TERRAFORM_DEPLOYER.check?.(file), /yaml:2: the subscription "a%41" has a %/);
});

const functionTo = (topic: string): JsonObject => ({
  name: 'once',
  build_config: [{ entry_point: 'dedup' }],
  service_config: [{ environment_variables: { TARGET_TOPIC: topic } }],
});
const NEW_TARGET = change(
  'google_cloudfunctions2_function.function',
  functionTo('old'),
  functionTo('unique'),
);
const NEW_SUBSCRIPTION = change('google_pubsub_subscription.declared["early"]', null, {
  name: 'early',
  topic: TOPIC,
  ack_deadline_seconds: 45,
  retry_policy: [{ minimum_backoff: '7s', maximum_backoff: '70s' }],
});

test("a subscription that is created before Terraform's apply gets the planned deadline and backoff", async () => {
  apis.resources.set(`pubsub/${TOPIC}`, { name: TOPIC });
  await subscribeEarly(google, { resource_changes: [NEW_TARGET, NEW_SUBSCRIPTION] });
  assert.partialDeepStrictEqual(apis.resources.get(`pubsub/${P}/subscriptions/early`), {
    ackDeadlineSeconds: 45,
    retryPolicy: { minimumBackoff: '7s', maximumBackoff: '70s' },
  });
});

test('the plan names each revoked role, unless it grants the role again or removes the resource', () => {
  const publisher = (topic: string) => ({ topic, member: 'serviceAccount:shop', role: 'publisher' });
  const reader = (subscription: string) => ({
    subscription,
    member: 'serviceAccount:worker',
    role: 'subscriber',
  });
  const warnings = describeRevokedRoles({
    resource_changes: [
      change('google_pubsub_topic_iam_member.declared["a"]', publisher(TOPIC), null),
      change('google_pubsub_topic_iam_member.declared["b"]', publisher(`${P}/topics/moved`), null),
      change('google_pubsub_topic_iam_member.app["b"]', null, publisher('moved')),
      change('google_pubsub_subscription_iam_member.declared["a"]', reader('kept'), null),
      change('google_pubsub_subscription_iam_member.declared["b"]', reader('replaced'), reader('replaced')),
      change('google_pubsub_subscription_iam_member.declared["c"]', reader('retired'), null),
      change('google_pubsub_subscription.declared["retired"]', { name: 'retired' }, null),
    ],
  });
  assert.deepEqual(
    warnings.map((text) => text.replace(/these roles.*\n +/, '')),
    [
      'Warning: shop loses publisher on the topic unique',
      'Warning: worker loses subscriber on the subscription kept',
    ],
  );
});

test("the plan names a publisher's revoked database role, unless it grants it again or removes the database", () => {
  const condition = [{ expression: `resource.name == "${P}/databases/shop"` }];
  const grant = { member: 'serviceAccount:shop', role: 'user', condition };
  const warn = (...others) =>
    describeRevokedRoles({
      resource_changes: [change('google_project_iam_member.writers["shop"]', grant, null), ...others],
    }).join();
  assert.match(warn(), /shop loses .*\n +user on the database shop$/);
  assert.equal(warn(change('google_project_iam_member.firestore', null, grant)), '');
  const onAnother = { ...grant, condition: [{ expression: `resource.name == "${P}/databases/toolkit"` }] };
  assert.match(warn(change('google_project_iam_member.firestore', null, onAnother)), /on the database shop$/);
  assert.equal(warn(change('google_firestore_database.store', { name: 'shop' }, null)), '');
});
