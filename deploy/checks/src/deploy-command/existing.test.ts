/** Tests how `deploy` treats a team's own resources. deploy-existing.check.ts uses real plans. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { findAdopter, prepareAdoption } from '../../../src/deploy/plan/adoption.ts';
import { checkDeadLetterTopics } from '../../../src/deploy/plan/existing-subscriptions.ts';
import { checkGcloudSupport } from '../../../src/deploy/gcloud/gcloud-arguments.ts';
import { GoogleProject } from '../../../src/deploy/google/google-project.ts';
import { runDeploy } from '../../../src/deploy/index.ts';
import { requireNoLoss } from '../../../src/deploy/loss-refusal.ts';
import { DEPLOYMENT_LABEL, type ResourceChange } from '../../../src/deploy/plan/plan.ts';
import { runPreflight } from '../../../src/deploy/preflight/preflight.ts';
import {
  describeKeptGrant,
  describeRevokedRoles,
  findKeptGrants,
} from '../../../src/deploy/plan/shared-grants.ts';
import { load } from '../../../src/config/config-fixture.ts';
import { googleApis } from '../google/server.ts';
import type { JsonObject } from '../module.ts';

const P = 'projects/demo-project';
const { resources, environment, close } = await googleApis();
after(close);
const { origin } = new URL(environment['GOOGLE_PUBSUB_CUSTOM_ENDPOINT']!);
const google = new GoogleProject('demo-project', {
  getToken: async () => 'made-up-token',
  customEndpoint: (api, version) => `${origin}/${api}/${version}/`,
});

const configOf = (names: readonly string[], isExisting = true) => ({
  ...load(
    `subscribers:\n${names.map((name) => `  ${name}: { topic: tasks, existing: ${isExisting} }\n`).join('')}`,
  ),
  project: 'demo-project',
  region: 'europe-west1',
});
const CONFIG = configOf(['work']);

function setSubscription(id: string, fields: JsonObject = {}): void {
  const name = `${P}/subscriptions/${id}`;
  resources.set(`pubsub/${name}`, { name, topic: `${P}/topics/tasks`, ...fields });
}

const deletion = (address: string, before: JsonObject): ResourceChange => ({
  address: `module.guarantees.${address}`,
  type: /google_\w+|terraform_data/.exec(address)![0],
  change: { actions: ['delete'], before },
});
const stateOf = (...changes: ResourceChange[]) =>
  changes.map(({ address, type, change }) => ({ block: address, type, attributes: change.before! }));

for (const [subject, fields, error] of [
  ['another topic', { topic: `${P}/topics/sales` }, /Set `topic: sales`/],
  [
    'another filter and ordering',
    { filter: 'attributes:a', enableMessageOrdering: true },
    /Set `filter.*Set `orderingKeys/,
  ],
  ['an export', { bigqueryConfig: { table: 'a.b.c' } }, /cannot be pulled/],
] as const) {
  test(`the preflight rejects an existing subscription with ${subject}`, async () => {
    setSubscription('work', fields);
    await assert.rejects(runPreflight(google, CONFIG), error);
  });
}

test('the preflight only warns about a push subscription with a transform', async () => {
  setSubscription('work', { pushConfig: { pushEndpoint: 'https://example.com' }, messageTransforms: [{}] });
  assert.match((await runPreflight(google, CONFIG)).join(), /warning: the subscription "work" pushes/);
});

test("the preflight warns about another deployment's subscription", async () => {
  setSubscription('work', { labels: { [DEPLOYMENT_LABEL]: 'shop' } });
  assert.match((await runPreflight(google, CONFIG)).join(), /warning: .* label of the deployment "shop"/);
  assert.doesNotMatch((await runPreflight(google, { ...CONFIG, deployment: 'shop' })).join(), /label/);
});

test('the preflight reports only the missing one of 145 existing subscriptions', async () => {
  const names = Array.from({ length: 145 }, (_, index) => `api.work-${index}`);
  for (const name of names.slice(0, -1)) setSubscription(name);
  await assert.rejects(runPreflight(google, configOf(names)), /^.*"api.work-144" does not exist.*$/);
});

test('--adopt and --with gcloud reject `existing`', () => {
  assert.throws(() => findAdopter(CONFIG, 'work'), /Remove `existing` or --adopt/);
  assert.throws(() => checkGcloudSupport(CONFIG), /even with `existing`\. Deploy with Terraform/);
});

test('only the deployment that handed a subscription over can adopt it again', async () => {
  setSubscription('work', { labels: { [DEPLOYMENT_LABEL]: 'shop' } });
  const adopt = async (deployment: string) =>
    prepareAdoption(
      google,
      configOf(['work'], false),
      ['work'],
      stateOf(deletion('terraform_data.topology', { input: { value: { deployment } } })),
    );
  assert.equal((await adopt('shop')).imports.length, 1);
  await assert.rejects(adopt('audit'), /belongs to the deployment "shop"/);
});

async function checkPlan(
  subscribers: object,
  deleted: ResourceChange,
  retire: readonly string[],
): Promise<number> {
  const input = { functions: {}, subscribers: CONFIG.subscribers };
  const change = { actions: ['update'], before: { input }, after: { input: { ...input, subscribers } } };
  const changes = [{ ...deletion('terraform_data.topology', {}), change }, deleted];
  const file = join(environment['HOME']!, 'plan.json');
  const module = { resources: [{ address: deleted.address, values: deleted.change.before }] };
  const state = { values: { root_module: { child_modules: [module] } } };
  writeFileSync(file, JSON.stringify({ planned_values: {}, prior_state: state, resource_changes: changes }));
  return runDeploy({
    with: 'terraform',
    dryRun: false,
    yes: false,
    checkPlan: file,
    retire,
    doctor: async () => 0,
  });
}

test('--retire cannot accept deleting an existing subscription or a grant on it', async () => {
  const prefix = 'module.subscribers["work"].google_pubsub_subscription';
  for (const deleted of [
    deletion(`${prefix}.pull["main"]`, { name: 'work' }),
    deletion(`${prefix}_iam_member.app["main"]`, { subscription: `${P}/subscriptions/work` }),
  ])
    await assert.rejects(checkPlan(CONFIG.subscribers, deleted, ['work']), ({ message }: Error) =>
      message.endsWith(`terraform state rm '${deleted.address}'`),
    );
});

test('removing a subscriber reports that its existing subscription stays', async () => {
  const deleted = deletion('module.subscribers["work"].google_pubsub_subscription.pull["return"]', {});
  await assert.rejects(checkPlan({}, deleted, []), /subscription stays with its backlog.*--retire work/s);
});

test('deleting a dead-letter topic needs --accept only for the subscriptions that stay', async () => {
  const id = `${P}/topics/work-dead-letters`;
  for (const name of ['work', 'work-return'])
    setSubscription(name, { deadLetterPolicy: { deadLetterTopic: id } });
  const changes = [
    deletion('google_pubsub_topic.dead_letters', { id, name: 'work-dead-letters' }),
    deletion('google_pubsub_subscription.pull', { id: `${P}/subscriptions/work-return` }),
  ];
  const losses = await checkDeadLetterTopics(google, { resource_changes: changes });
  assert.throws(
    () => requireNoLoss(losses, []),
    /subscription work stays, .* work-dead-letters\..*with: --accept subscriptions\/work$/s,
  );
});

const GRANT = { project: 'demo-project', member: 'serviceAccount:team@example.com', role: 'roles/a' };
const CREATED_ACCOUNT = deletion('google_service_account.app', { member: GRANT.member });
const GRANTS = [
  deletion('google_pubsub_topic.topics', { name: 'ours' }),
  ...['tasks', 'ours'].map((id) =>
    deletion('google_pubsub_topic_iam_member.app', { ...GRANT, topic: `${P}/topics/${id}` }),
  ),
  deletion('google_secret_manager_secret_iam_member.app', { ...GRANT, secret_id: `${P}/secrets/url` }),
  deletion('google_project_iam_member.firestore[0]', {
    ...GRANT,
    condition: [{ expression: `resource.name == "${P}/databases/main"` }],
  }),
];

test("--destroy keeps only the grant to the team's account on the team's topic", () => {
  assert.deepEqual(
    findKeptGrants(stateOf(...GRANTS)).map((each) => describeKeptGrant(each).split('\n')[1]?.trim()),
    [
      `gcloud pubsub topics remove-iam-policy-binding tasks --project=demo-project --member=${GRANT.member} --role=roles/a`,
    ],
  );
  assert.deepEqual(findKeptGrants(stateOf(...GRANTS, CREATED_ACCOUNT)), []);
});

test("a plan names each role that the team's account loses on the team's resources", () => {
  assert.deepEqual(
    describeRevokedRoles({ resource_changes: GRANTS }).join().split('\n  roles/a on the ').slice(1),
    ['topic tasks', 'secret url', 'database main'],
  );
  assert.deepEqual(describeRevokedRoles({ resource_changes: [...GRANTS, CREATED_ACCOUNT] }), []);
});
