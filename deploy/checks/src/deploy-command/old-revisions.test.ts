/** Tests how `deploy` treats plans that take something from the old revision. failed-release.check.ts applies such plans. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { findStaleAddresses, subscribeEarly } from '../../../src/deploy/plan/early-subscriptions.ts';
import { findLeftovers } from '../../../src/deploy/plan/existing-resources.ts';
import { GoogleProject } from '../../../src/deploy/google/google-project.ts';
import { findRollbackGrants } from '../../../src/deploy/plan/old-revisions.ts';
import { listPlanWarnings } from '../../../src/deploy/plan/plan-warnings.ts';
import { describeDeployment } from '../../../src/deploy/report.ts';
import { Rollout } from '../../../src/deploy/terraform/rollout.ts';
import { load } from '../../../src/config/config-fixture.ts';
import { googleApis } from '../google/server.ts';
import { userProject } from './without-desk.ts';

type Values = Record<string, unknown> | null;

const P = 'projects/demo-project';
const SERVICE = `run/${P}/locations/europe-west1/services/worker`;
const CONFIG = load(`project: demo-project
region: europe-west1
subscribers: { billing: { topic: orders } }
services: { worker: { command: node main.mjs, subscribers: [billing] } }`);
const ENDPOINT = 'https://worker.example/';
const BILLING = { name: 'billing', topic: `${P}/topics/orders`, push_config: [{ push_endpoint: ENDPOINT }] };

const change = (address: string, actions: string, before: Values, after: Values = null) => ({
  address: `module.guarantees.${address}`,
  type: /google_\w+/.exec(address)?.[0] ?? 'terraform_data',
  change: { actions: actions.split(','), before, after },
});
function revision(billing: object = {}) {
  const settings = {
    runBy: { billing: 'worker' },
    service: { url: ENDPOINT },
    subscribers: { billing: { topic: 'orders', ...billing } },
  };
  return {
    containers: [{ image: 'shop', env: [{ name: 'PUBSUB_GUARANTEES', value: JSON.stringify(settings) }] }],
  };
}
function service(name: string, action: string) {
  const values = { name, template: [{ service_account: `${name}-run@x`, ...revision() }] };
  return change(
    `module.services["${name}"].google_cloud_run_v2_service.service[0]`,
    action,
    action === 'create' ? null : values,
    action === 'delete' ? null : values,
  );
}
const replace = (edit: object) =>
  change('module.subscribers["billing"].google_pubsub_subscription.pull["main"]', 'delete,create', BILLING, {
    ...BILLING,
    ...edit,
  });
const revoke = (type: string, values: object) =>
  change(`google_${type}_iam_member.services["x"]`, 'delete', {
    project: 'demo-project',
    member: 'serviceAccount:worker-run@x',
    role: 'roles/r',
    ...values,
  });
const NEW_CODE = service('worker', 'update');

async function review(t: TestContext, changes: ReturnType<typeof change>[], live: object = {}) {
  const apis = await googleApis();
  t.after(async () => apis.close());
  const { resources, environment } = apis;
  const { origin } = new URL(environment['GOOGLE_PUBSUB_CUSTOM_ENDPOINT']!);
  const google = new GoogleProject(
    'demo-project',
    {
      getToken: async () => 'made-up-token',
      customEndpoint: (api, version) => `${origin}/${api}/${version}/`,
    },
    { sleep: async () => {}, log: () => {} },
  );
  for (const name of ['orders', 'payments']) resources.set(`pubsub/${P}/topics/${name}`, {});
  resources.set(`pubsub/${P}/subscriptions/billing`, {
    topic: BILLING.topic,
    retryPolicy: {},
    pushConfig: { pushEndpoint: ENDPOINT },
  });
  for (const [key, value] of Object.entries({ [SERVICE]: {}, ...live })) resources.set(key, value);
  const plan = { resource_changes: changes };
  const rollout = new Rollout(google, CONFIG);
  await rollout.readVariable();
  await rollout.routeTraffic(plan);
  async function fail(): Promise<string> {
    resources.set(SERVICE, {
      latestReadyRevision: 'worker-1',
      terminalCondition: { state: 'CONDITION_FAILED' },
    });
    return (await rollout.describeFailures(plan)).join('\n');
  }
  const read = (name: string) => resources.get(`pubsub/${P}/subscriptions/${name}`);
  return { google, plan, read, fail, notes: [...listPlanWarnings(plan), ...rollout.notes].join('\n') };
}

test('an ordinary release has no warning, and its old revision keeps serving', async (t) => {
  const { notes, fail } = await review(t, [NEW_CODE]);
  assert.equal(notes, '');
  assert.match(await fail(), /worker-1 keeps serving/);
});

for (const [attribute, field, value] of [
  ['filter', 'filter', 'attributes:paid'],
  ['topic', 'topic', `${P}/topics/payments`],
  ['enable_message_ordering', 'enableMessageOrdering', true],
] as const) {
  test(`a changed ${attribute} replaces the subscription first, and the plan and the error name the pause`, async (t) => {
    const { google, plan, read, notes, fail } = await review(t, [NEW_CODE, replace({ [attribute]: value })]);
    assert.match(await fail(), /keeps serving/);
    await subscribeEarly(google, plan);
    assert.deepEqual([read('billing')?.[field], read('billing')?.['pushConfig']], [value, {}]);
    for (const text of [notes, await fail()]) {
      assert.match(text, /billing holds its messages.*--retire replaces it again/);
      assert.doesNotMatch(text, /keeps serving/);
    }
  });
}

test('a changed ID replaces the subscription first, and frees its address for the import', async (t) => {
  const replacement = replace({ name: 'invoices' });
  const { google, plan, read } = await review(t, [NEW_CODE, replacement]);
  const imports = await subscribeEarly(google, plan);
  assert.deepEqual([read('billing'), read('invoices')?.['topic']], [undefined, BILLING.topic]);
  assert.deepEqual(findStaleAddresses(google, plan, imports), [replacement.address]);
});

test('a tainted subscription leaves the state, so that Terraform does not delete its replacement', async (t) => {
  const tainted = { ...replace({}), action_reason: 'replace_because_tainted' };
  const { google, plan } = await review(t, [NEW_CODE, tainted]);
  assert.deepEqual(findStaleAddresses(google, plan, await subscribeEarly(google, plan)), [tainted.address]);
});

test("a shared account keeps a store's old secret until the new revision is ready", async (t) => {
  const source = readFileSync(
    new URL('../../../../terraform/modules/stack/stores.tf', import.meta.url),
    'utf8',
  );
  assert.match(source, /secret_iam_member" "app" \{\n(?:(?: .*)?\n)*? +create_before_destroy = true/);
  const grant = revoke('secret_manager_secret', { secret_id: 'old-url' });
  const { notes, fail } = await review(t, [
    NEW_CODE,
    { ...grant, address: grant.address.replace('services', 'app') },
  ]);
  assert.match(notes, /add-iam-policy-binding old-url/);
  assert.match(await fail(), /keeps serving/);
});

test('the old subscription stays if its new ID is taken', async (t) => {
  const { google, plan, read, fail } = await review(t, [NEW_CODE, replace({ name: 'taken' })], {
    [`pubsub/${P}/subscriptions/taken`]: {},
  });
  await assert.rejects(subscribeEarly(google, plan), /already exists/);
  assert.ok(read('billing'));
  assert.doesNotMatch(await fail(), /paused/);
});

test('the error names a replacement that could not be created', async (t) => {
  const { google, plan, fail } = await review(t, [NEW_CODE, replace({ topic: `${P}/topics/missing` })]);
  await assert.rejects(subscribeEarly(google, plan));
  assert.match(await fail(), /billing does not exist/);
});

test('a replacement is not pushed to a pinned revision that has the old filter', async (t) => {
  const pinned = (billing: object) => ({
    [SERVICE]: { traffic: [{ revision: 'worker-1', percent: 100 }] },
    [`${SERVICE}/revisions/worker-1`]: revision(billing),
  });
  const changes = [NEW_CODE, replace({})];
  assert.match(
    (await review(t, changes, pinned({ filter: 'attributes:old' }))).notes,
    /cannot handle billing/,
  );
  assert.doesNotMatch((await review(t, changes, pinned({}))).notes, /cannot handle/);
});

test('the plan and the printed rollback have the grant of a revoked secret', async (t) => {
  const { plan, notes, fail } = await review(t, [
    NEW_CODE,
    revoke('secret_manager_secret', { secret_id: `${P}/secrets/key` }),
  ]);
  const grant =
    'gcloud secrets add-iam-policy-binding key --project=demo-project --member=serviceAccount:worker-run@x --role=roles/r';
  assert.ok(notes.includes(grant));
  assert.match(await fail(), /keeps serving/);
  const report = describeDeployment(CONFIG, {
    environment: {},
    secrets: {},
    description: '',
    services: { worker: { url: ENDPOINT, service_account: 'worker-run@x' } },
    previousRevisions: { worker: 'worker-1' },
    rollbackGrants: findRollbackGrants(plan),
  });
  assert.ok(report.join().includes(`roll back to worker-1: ${grant} && gcloud run`));
});

for (const action of ['create', 'update']) {
  test(`the plan warns if it deletes a service before the ${action} of its successor`, async (t) => {
    const topology = change('terraform_data.topology', 'no-op', {}, { input: CONFIG });
    const { notes } = await review(t, [topology, service('worker', 'delete'), service('backend', action)]);
    assert.match(notes, /Warning: worker is deleted before.*two releases/);
  });
}

test('removing a service without a successor causes no warning', async (t) => {
  assert.equal((await review(t, [NEW_CODE, service('web', 'delete')])).notes, '');
});

for (const [text, removal] of Object.entries({
  'roles/r on audit': revoke('pubsub_topic', { topic: `${P}/topics/audit` }),
  'Redis instance claims': change('google_redis_instance.x', 'delete', { name: 'claims' }),
  'queue delay': change('google_cloud_tasks_queue.x', 'delete', { name: 'delay' }),
  'subscription mail': change('google_pubsub_subscription.x', 'delete', { name: 'mail' }),
})) {
  test(`the plan and the error name the loss of ${text}`, async (t) => {
    const { notes, fail } = await review(t, [NEW_CODE, removal]);
    for (const output of [notes, await fail()])
      assert.ok(output.includes(text) && !output.includes('keeps serving'), output);
  });
}

test('--check-plan prints the warnings that follow from the plan, and exits with 0', async (t) => {
  const project = await userProject({});
  t.after(project.close);
  const queue = { id: `${P}/locations/europe-west1/queues/delay`, name: 'delay', state: 'PAUSED' };
  const tunedQueue = { ...queue, rate_limits: [{ max_dispatches_per_second: 5 }] };
  const settingsFromSecret = { containers: [{ env: [{ name: 'PUBSUB_GUARANTEES', value: '' }] }] };
  const plan = {
    planned_values: {},
    resource_drift: [change('google_cloud_tasks_queue.delay', 'update', queue, tunedQueue)],
    resource_changes: [
      change('google_cloud_tasks_queue.delay', 'update', tunedQueue, queue),
      NEW_CODE,
      revoke('secret_manager_secret', { secret_id: 'key' }),
      change('google_cloud_run_v2_service.services["api"]', 'delete', {
        name: 'api',
        template: [settingsFromSecret],
      }),
      service('backend', 'create'),
      replace({ filter: 'attributes:paid' }),
      change('module.subscribers["mail"].google_pubsub_subscription.pull["main"]', 'update', BILLING, {}),
      change('other_provider_team.admins', 'delete', { role: 'admin', member: [{ id: 1 }] }),
    ],
    checks: [
      { address: { name: 'pubsub_guarantees' }, instances: [{ problems: [{ message: 'one\ntwo' }] }] },
    ],
  };
  writeFileSync(join(project.folder, 'plan.json'), JSON.stringify(plan));
  const { code, output } = await project.deploy('', { checkPlan: 'plan.json', retire: ['billing'] });
  assert.equal(code, 0, output);
  for (const warning of [
    /sets them back:\n {2}queue delay: rate_limits/,
    /queue delay stays paused/,
    /worker loses access to a secret/,
    /api is deleted before any successor starts/,
    /billing holds its messages.*\n.*no snapshot moves the backlog.*take minutes/,
    /mail changes from push to pull/,
    /Warning: one\nWarning: two/,
  ])
    assert.match(output, warning);
});

const CHANGES = { name: 'billing-schedule-changes', topic: BILLING.topic, filter: 'attributes:scheduleKey' };
const CHANGES_ADDRESS = 'google_pubsub_subscription.schedule_changes["billing"]';
const LIVE_CHANGES = { [`pubsub/${P}/subscriptions/${CHANGES.name}`]: CHANGES };

test("NAME-schedule-changes is not created before Desk's worker is updated", async (t) => {
  const { google, plan, read } = await review(t, [
    NEW_CODE,
    change(CHANGES_ADDRESS, 'create', null, CHANGES),
  ]);
  assert.deepEqual([await subscribeEarly(google, plan), read(CHANGES.name)], [[], undefined]);
});

test("NAME-schedule-changes is deleted when its consumer's subscription is replaced early", async (t) => {
  const edit = { topic: `${P}/topics/payments` };
  const changes = [replace(edit), change(CHANGES_ADDRESS, 'delete,create', CHANGES, { ...CHANGES, ...edit })];
  const { google, plan, read } = await review(t, changes, LIVE_CHANGES);
  await subscribeEarly(google, plan);
  assert.deepEqual([read('billing')?.['topic'], read(CHANGES.name)], [edit.topic, undefined]);
});

test('NAME-schedule-changes is imported if Terraform was stopped before it saved its state', async (t) => {
  const { google, plan, read } = await review(
    t,
    [change(CHANGES_ADDRESS, 'create', null, CHANGES)],
    structuredClone(LIVE_CHANGES),
  );
  assert.equal((await findLeftovers(google, plan, 'the state')).length, 1);
  Object.assign(read(CHANGES.name), { filter: '' });
  await assert.rejects(findLeftovers(google, plan, 'the state'), /billing-schedule-changes/);
});
