/**
 * Tests that the stack module creates only the resources that the config file needs, grants minimal rights to the
 * user's code, and protects the resources that hold messages.
 */
import assert from 'node:assert/strict';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { parseDescription } from 'pubsub-guarantees/desk';
import { factsOfPlan } from '../facts/plan-facts.ts';
import { text } from '../facts/values.ts';
import { needsProvider } from '../google/server.ts';
import { outputOf } from '../plans.ts';
import { terraform } from '../terraform.ts';
import { grantsOf, initRoot, planStack, runStackPlan, type StackPlan } from './root.ts';

const there = await terraform({ newProject: true });
const { skip } = needsProvider;
if (there !== undefined) outputOf(await initRoot(there));
after(async () => there?.close());

const HEAD = 'project: demo-project\nregion: europe-west1\n';

const typesOf = ({ resources }: StackPlan): string[] =>
  [...new Set(resources.map(({ type }) => type.replace('google_', '')))]
    .filter((type) => !type.endsWith('_iam_member'))
    .toSorted();

async function errorsOf(config: string): Promise<string> {
  const { code, output } = await runStackPlan(there!, HEAD + config);
  assert.equal(code, 1, output);
  return output.replaceAll(/\s+/g, ' ');
}

test('a subscriber without `later` needs no queue, republisher, bucket or build', { skip }, async () => {
  const plan = await planStack(
    there!,
    `${HEAD}subscribers: { billing: { topic: orders, once: true, inOrder: true } }`,
  );
  assert.deepEqual(typesOf(plan), [
    'firestore_database',
    'firestore_field',
    'logging_metric',
    'monitoring_alert_policy',
    'monitoring_dashboard',
    'project_service',
    'pubsub_subscription',
    'pubsub_topic',
    'service_account',
    'terraform_data',
  ]);
  assert.deepEqual(grantsOf(plan, 'guarantees-app'), [
    'project: roles/datastore.user',
    'subscription billing-return: roles/pubsub.subscriber',
    'subscription billing: roles/pubsub.subscriber',
    'topic billing-dead-letters: roles/pubsub.publisher',
    'topic orders: roles/pubsub.publisher',
  ]);
  const { functions } = parseDescription(text(plan.outputs['desk']));
  assert.deepEqual(
    functions.map(({ kind, consumer }) => `${kind} ${consumer}`),
    ['subscriber billing'],
  );
});

test('the stack module does not create a topic, database or service account that already exists', {
  skip,
}, async (t) => {
  const existing = (await terraform())!;
  t.after(async () => existing.close());
  outputOf(await initRoot(existing));
  existing.apis.resources
    .set('pubsub/projects/demo-project/topics/orders', {})
    .set('firestore/projects/demo-project/databases/pubsub-guarantees', {})
    .set('iam/projects/demo-project/serviceAccounts/shop@demo-project.iam.gserviceaccount.com', {});
  const plan = await planStack(
    existing,
    `${HEAD}topics: { orders: { existing: true } }
subscribers: { billing: { topic: orders, retry: { after: [1m, 1h] } } }
database: { existing: true }
republisher: { image: registry.example/republisher }
serviceAccount: shop@demo-project.iam.gserviceaccount.com
alerts: false`,
    'apply',
  );
  assert.deepEqual(typesOf(plan), [
    'cloud_run_v2_service',
    'cloud_tasks_queue',
    'firestore_field',
    'project_service',
    'pubsub_subscription',
    'pubsub_topic',
    'service_account',
    'terraform_data',
  ]);
  const facts = factsOfPlan(plan.resources);
  assert.ok(!facts.has('topic orders') && !facts.has('account guarantees-app'));
  assert.deepEqual(
    grantsOf(plan, 'shop').filter((grant) => !/pubsub|datastore/.test(grant)),
    [
      'account republisher-caller@demo-project.iam.gserviceaccount.com: roles/iam.serviceAccountUser',
      'queue delay: roles/cloudtasks.enqueuer',
    ],
  );
});

// The provider cannot update a function if one of its variables is unknown in the plan.
test("the plan knows the Desk worker's environment variables before a new function or service is created", {
  skip,
}, async () => {
  const config = 'functions: { pay: { kind: pipeline, from: aaa, to: bbb } }\ndesk: true';
  const services = 'services: { api: { command: node api.mts, mount: /pubsub } }';
  const { resources } = await planStack(there!, `${HEAD}${config}\n${services}`);
  const worker = resources.find(({ values }) => values['name'] === 'desk-worker');
  assert.match(JSON.stringify(worker?.values['service_config']), /DESK_DESCRIPTION.*pay-push.*api-sweep/);
});

test("the plan fails if DEDUP_RETENTION is shorter than the subscription's message retention", {
  skip,
}, async () => {
  assert.match(
    await errorsOf('functions: { once: { kind: dedup, from: aaa, to: bbb, env: { DEDUP_RETENTION: 1d } } }'),
    /yaml:3: once: RETENTION_TOO_SHORT: .*\(DEDUP_RETENTION\) Correct the config file/,
  );
});

test('after an apply, the same file plans no changes, and a change that would lose messages is rejected', {
  skip,
}, async () => {
  const config = `topics: { orders: {} }
functions: { once: { kind: dedup, from: signups, to: unique, filter: 'attributes:shop' } }
subscribers:
  billing: { topic: orders, throttle: { limit: 10, per: 1s }, store: redis }
  audit: { topic: signups, filter: 'attributes:user', orderingKeys: true }
stores: { redis: { secret: redis-url } }
republisher: { createApp: true, service: default }
desk: true`;
  there!.apis.resources
    .set('secretmanager/projects/demo-project/secrets/redis-url', {})
    .set('secretmanager/projects/demo-project/secrets/redis-url/versions/1', {});
  const plan = await planStack(there!, HEAD + config, 'apply');
  assert.deepEqual(
    grantsOf(plan, 'guarantees-app').filter((grant) => /^(queue|secret) /.test(grant)),
    ['queue delay: roles/cloudtasks.enqueuer', 'secret redis-url: roles/secretmanager.secretAccessor'],
  );
  assert.ok(grantsOf(plan, 'republisher-run').includes('topic billing-return: roles/pubsub.publisher'));
  assert.deepEqual(
    grantsOf(plan, 'desk-worker').filter((grant) => /^topic (billing|orders)/.test(grant)),
    ['topic billing-dead-letters: roles/pubsub.publisher', 'topic billing-return: roles/pubsub.publisher'],
  );
  const app = plan.resources.find(({ type }) => type === 'google_app_engine_application');
  assert.equal(app?.values['location_id'], 'europe-west');
  assert.match(outputOf(await runStackPlan(there!, HEAD + config)), /No changes/);

  for (const [from, to, address] of [
    ['once:', 'renamed:', 'functions["once"].google_pubsub_subscription.push'],
    ['topic: orders', 'topic: unique', 'subscribers["billing"].google_pubsub_subscription.pull["main"]'],
    ['to: unique', 'to: other', 'google_pubsub_topic.topics["unique"]'],
  ] as const) {
    const errors = await errorsOf(config.replace(from, to));
    assert.ok(errors.includes(`${address} has lifecycle.prevent_destroy`), `${address}: ${errors}`);
    // Terraform must not plan to create the replacement first. Pub/Sub would reject it, because the old subscription
    // still has the same name.
    assert.doesNotMatch(errors, /\+\/- resource "google_pubsub_subscription"/);
  }

  // `deploy --retire` switches the protection off. A new subscription has no grants, so they must be replaced with it.
  for (const module of ['guarantee', 'subscriber']) {
    const path = join(there!.folder, 'modules', module, 'main.tf');
    const source = await readFile(path, 'utf8');
    await writeFile(path, source.replaceAll('prevent_destroy = true', 'prevent_destroy = false'));
  }
  const changed = config.replace('attributes:shop', 'attributes:mall').replace(', orderingKeys: true', '');
  const output = outputOf(await runStackPlan(there!, HEAD + changed));
  assert.deepEqual(output.match(/(?<=\]\.google_pubsub_)\S+(?= (must|will) be replaced)/g), [
    'subscription.push',
    'subscription_iam_member.viewer',
    'subscription.pull["main"]',
    'subscription_iam_member.app["main"]',
    'subscription_iam_member.pubsub_agent["main"]',
  ]);
});
