import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { loadConfig } from '../config/index.ts';
import { checkGcloudSupport } from './gcloud/gcloud-arguments.ts';
import { describeDeliveryChanges, findLosses, type ResourceChange, summarize } from './plan/plan.ts';
import { checkRegion } from './regions.ts';
import { describeDeployment } from './report.ts';

function configOf(t: TestContext, text: string) {
  const folder = mkdtempSync(join(tmpdir(), 'deploy-services-'));
  t.after(() => rmSync(folder, { recursive: true }));
  writeFileSync(join(folder, 'shop.yaml'), text);
  return loadConfig(join(folder, 'shop.yaml'));
}

const changeOf = (
  address: string,
  actions: string,
  before: object | null,
  after?: object,
): ResourceChange => ({
  address: `module.guarantees.${address}`,
  type: /google_\w+|terraform_data/.exec(address)![0],
  change: { actions: actions.split(','), before: before && { ...before }, after: { ...after } },
});

const [PULLED, PUSHED] = [[], [{}]].map((config) => ({ name: 'Orders_To_Billing', push_config: config }));
const SUBSCRIPTION = 'module.subscribers["billing"].google_pubsub_subscription.pull["main"]';

test('removing a service is no loss, and the plan says that its subscriber pulls again', () => {
  const accounts = [
    'module.services["worker"].google_service_account.push[0]',
    'google_service_account.services["worker"]',
  ];
  const plan = {
    resource_changes: [
      changeOf(SUBSCRIPTION, 'update', PUSHED!, PULLED),
      ...accounts.map((address) => changeOf(address, 'delete', { account_id: 'worker' })),
    ],
  };
  assert.deepEqual(findLosses(plan), []);
  assert.match(
    describeDeliveryChanges(plan).join(),
    /^billing changes from push to pull[^,]*, and keeps its backlog/,
  );
});

test('the plan lists a first build and a repeated build as builds', () => {
  const changes = [
    changeOf('module.build[0].terraform_data.build["desk"]', 'create', null),
    changeOf('module.build[0].terraform_data.build["services"]', 'delete,create', {}),
  ];
  assert.deepEqual(summarize({ resource_changes: changes }), [
    'Shared:',
    '  build   image desk',
    '  build   image services',
  ]);
});

test('the report prints the variables only if a subscriber has no service', (t) => {
  const result = {
    environment: { PUBSUB_GUARANTEES: '{}' },
    secrets: { DATABASE_URL: 'url' },
    description: '',
    services: { worker: { url: 'https://worker.example', service_account: 'worker-run@example.com' } },
  };
  const reportFor = (listed: string): string => {
    const services = `services: { worker: { command: node a.mjs, subscribers: [${listed}] } }`;
    const config = configOf(
      t,
      `subscribers: { billing: { topic: orders }, mail: { topic: orders } }\n${services}`,
    );
    return describeDeployment(config, result).join('\n');
  };
  assert.match(reportFor('billing'), /No service runs mail\. Run your own code.*\n {2}PUBSUB_GUARANTEES=/);
  const report = reportFor('billing, mail');
  assert.match(
    report,
    /worker: https:\/\/worker\.example \(private\)\n {4}runs as worker-run@.*\n {4}read its log: gcloud run services logs read worker /,
  );
  assert.doesNotMatch(report, /Run your own code|Mount these secrets/);
});

test('the report names the ingress that limits a public service', (t) => {
  const config = configOf(t, 'ingress: internal\nservices: { api: { command: node a.mjs, public: true } }');
  const report = describeDeployment(config, { services: { api: { url: 'https://api.example' } } });
  assert.match(report.join(), /api\.example \(public, with ingress internal\)/);
});

test("--with gcloud rejects services and Desk's pages, and points to Terraform", (t) => {
  const config = configOf(
    t,
    'services: { api: { command: node a.mjs } }\ndesk: { users: [on-call@example.com] }',
  );
  assert.throws(
    () => checkGcloudSupport(config),
    /:1: .*the service "api"\. Deploy with Terraform.*\n.*:2: .*Desk's pages\. Deploy with Terraform/,
  );
});

test('a service needs a region with Cloud Scheduler only if it receives sweeps', async (t) => {
  const check = async (keys: string) =>
    checkRegion({
      ...configOf(t, `services: { api: { command: node a.mjs${keys} } }`),
      project: 'shop',
      region: 'europe-north1',
    });
  await check('');
  await assert.rejects(check(', mount: /pubsub'), /needs Cloud Scheduler/);
});
