/**
 * Tests that local development matches a deployment. For each file in configs/, a running `dev`, the Terraform plan and
 * the dry run of deploy/gcloud.sh must have the same variables and subscription settings.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtemp, readFile, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { fullOnly } from 'pubsub-guarantees/src/fixtures/depth.ts';
import { loadConfig } from '../../../src/config/index.ts';
import { gcloudArguments } from '../../../src/deploy/gcloud/gcloud-arguments.ts';
import { factsOfDryRun } from '../facts/dry-run-facts.ts';
import { factsOfPlan } from '../facts/plan-facts.ts';
import { SCRIPT } from '../gcloud-project/project.ts';
import { needsProvider } from '../google/server.ts';
import type { JsonObject } from '../module.ts';
import { withDeskKey } from '../deploy-command/without-desk.ts';
import { outputOf } from '../plans.ts';
import { terraform } from '../terraform.ts';
import { initRoot, planStack } from './root.ts';
import { compare, type Settings, settingsOfApp, settingsOfDev, settingsOfFacts } from './settings.ts';

/** Patterns for the settings that may differ between `dev` and a deployment. All other settings must be equal. */
const ADDRESSES = [
  // The emulator addresses, and the variable that disables metadata server detection.
  /: (PUBSUB_EMULATOR_HOST|FIRESTORE_EMULATOR_HOST|CLOUD_TASKS_EMULATOR_HOST|LOCAL_STACK_CONTROL|METADATA_SERVER_DETECTION)$/,
  // A function's URL, and the account that calls it.
  /^subscription .*: (endpoint|audience|account)$/,
  /^function .*: (WAKE_URL|WAKE_SERVICE_ACCOUNT)$/,
  // The saga module's path is on disk under `dev`, and inside the zip file in a deployment.
  /^function .*: SAGA_MODULE$/,
  // App Engine sets these variables itself.
  /^republisher: (PORT|GAE_ENV|GAE_APPLICATION|GOOGLE_CLOUD_PROJECT)$/,
];
/** With `republisher.image`, the republisher is on Cloud Run. `dev` always addresses it as an App Engine service. */
const CLOUD_RUN_ADDRESSES =
  /: (REPUBLISHER_(SERVICE|URL|SERVICE_ACCOUNT)|GAE_SERVICE|OIDC_\w+|delay\.republisher\.\w+)$/;

const SAGAS = `import { defineSaga } from 'pubsub-guarantees/sagas';
export default [
  defineSaga('order', { version: 1 })
    .pivot('stock', { topic: 'stock', do: () => ({}) })
    .retriable('ship', { topic: 'couriers', do: () => ({}) }),
];
`;

const there = await terraform();
const { skip } = needsProvider;
if (there !== undefined) outputOf(await initRoot(there));
const skipUnlessFull = skip || fullOnly.skip;
after(async () => there?.close());

const run = promisify(execFile);
const pathOf = (relative: string): string => fileURLToPath(new URL(relative, import.meta.url));
const readConfig = async (name: string): Promise<string> =>
  readFile(pathOf(`../../configs/${name}.yaml`), 'utf8');

/** Returns the path of the config file in a new project folder. */
async function writeProject(config: string): Promise<string> {
  const folder = await mkdtemp(join(there!.folder, 'project-'));
  await symlink(pathOf('../../../../node_modules'), join(folder, 'node_modules'));
  await writeFile(join(folder, 'sagas.ts'), SAGAS);
  await writeFile(join(folder, 'pubsub-guarantees.yaml'), config);
  return join(folder, 'pubsub-guarantees.yaml');
}

async function underDev(config: string): Promise<Settings> {
  const dev = [
    pathOf('../../../../shared/src/cli.ts'),
    'dev',
    '--config',
    await writeProject(config),
    '--port-base',
    '0',
  ];
  const command = ['--', process.execPath, pathOf('observe-dev.ts')];
  const { stdout } = await run(process.execPath, ['--conditions=source', ...dev, ...command], {
    timeout: 180_000,
  });
  return settingsOfDev(JSON.parse(stdout) as JsonObject);
}

async function inPlan(config: string): Promise<Settings> {
  const { resources, outputs } = await planStack(there!, withDeskKey(config, true));
  const compared = resources.filter(
    ({ type, values }) =>
      /_(function|subscription|app_version|v2_service)$/.test(type) && values['name'] !== 'desk-worker',
  );
  return new Map([...settingsOfFacts(factsOfPlan(compared)), ...settingsOfApp(outputs['environment'])]);
}

async function printDryRun(config: string): Promise<string> {
  const options = gcloudArguments(loadConfig(await writeProject(config)), there!.folder);
  const { stdout } = await run('bash', [SCRIPT, ...options, '--dry-run'], {
    env: { PATH: process.env['PATH'] },
  });
  return stdout;
}

const inDryRun = async (config: string): Promise<Settings> =>
  settingsOfFacts(factsOfDryRun(await printDryRun(config)));

/**
 * Returns whether a setting must be compared. Desk's worker is excluded, because it is not in the config file and `dev`
 * runs it inside the stack's process.
 */
const isSetting = (key: string): boolean =>
  !key.startsWith('function desk-worker: ') && !ADDRESSES.some((pattern) => pattern.test(key));

/** Returns the differences between `dev` and a deployment. */
function compareWithDev(dev: Settings, deployed: Settings, isCompared = isSetting): string[] {
  // Only a deployed program must fit into an instance's memory.
  const heapKey = 'republisher: NODE_OPTIONS';
  if (deployed.has('republisher: DELAY_QUEUES'))
    assert.equal(deployed.get(heapKey), '--max-semi-space-size=8 --max-old-space-size=256');
  const limitsMemory = (key: string): boolean => key === heapKey || key.endsWith(': MALLOC_MMAP_THRESHOLD_');
  return compare(dev, deployed, (key) => !limitsMemory(key) && isCompared(key));
}

/** Returns whether a setting applies to deploy/gcloud.sh, which does not deploy the user's code. */
const isOfScript = (key: string): boolean => isSetting(key) && !key.startsWith('app: ');

for (const name of ['defaults', 'variables']) {
  test(`${name}.yaml gives the same settings in dev, the Terraform plan and the gcloud dry run`, {
    skip: skipUnlessFull,
  }, async (t) => {
    const config = await readConfig(name);
    const [dev, plan, dryRun] = await Promise.all([underDev(config), inPlan(config), inDryRun(config)]);
    assert.deepEqual(compareWithDev(dev, plan), []);
    assert.deepEqual(compareWithDev(dev, dryRun, isOfScript), []);
    assert.deepEqual(compare(plan, dryRun, isOfScript), []);
    t.diagnostic(`${[...plan.keys()].filter(isSetting).length} settings`);
  });
}

test('subscribers.yaml gives the same settings in dev, the Terraform plan and the gcloud dry run', {
  skip,
}, async (t) => {
  const config = await readConfig('subscribers');
  const withoutSubscribers = config.slice(0, config.indexOf('subscribers:'));
  const [dev, plan, dryRun] = await Promise.all([
    underDev(config),
    inPlan(config),
    inDryRun(withoutSubscribers),
  ]);
  assert.deepEqual(compareWithDev(dev, plan), []);
  t.diagnostic(`${[...plan.keys()].filter(isSetting).length} settings`);

  // deploy/gcloud.sh cannot deploy subscribers, so its republisher's ALLOWED_TOPICS lacks their return topics.
  const isOfFunctions = (key: string): boolean =>
    isOfScript(key) && !/^subscription (billing|audit|mail)\b/.test(key);
  const expected = [
    'republisher: ALLOWED_TOPICS is billing-return,mail-return,reminders-due or reminders-due',
  ];
  assert.deepEqual(compareWithDev(dev, dryRun, isOfFunctions), expected);
  assert.deepEqual(compare(plan, dryRun, isOfFunctions), expected);

  const unordered = (await printDryRun(withoutSubscribers)).replace(' --enable-message-ordering', '');
  assert.deepEqual(compare(plan, settingsOfFacts(factsOfDryRun(unordered)), isOfFunctions), [
    ...expected,
    'subscription orders-once-push: isOrdered is true or false',
  ]);

  const planted = [
    ['subscriber/main.tf', 'max_delivery_attempts = 100', 'max_delivery_attempts = 21'],
    ['stack/functions.tf', 'each.value.env.LOG_LEVEL', 'each.key == "orders-once" ? "info" : "debug"'],
    ['stack/app.tf', 'google_pubsub_topic.return[name].name', '"${name}-dead-letters"'],
  ] as const;
  for (const [file, from, to] of planted) {
    const path = join(there!.folder, 'modules', file);
    const original = await readFile(path, 'utf8');
    t.after(async () => writeFile(path, original));
    await writeFile(path, original.replace(from, to));
  }
  const found = compareWithDev(dev, await inPlan(config));
  assert.deepEqual(
    found.filter((line) => !/audit|mail/.test(line)),
    [
      'app: subscribers.billing.returnTopic is "billing-return" or "billing-dead-letters"',
      'function accounts: LOG_LEVEL is info or debug',
      'function reminders: LOG_LEVEL is info or debug',
      'subscription billing-return: attempts is 100 or 21',
      'subscription billing: attempts is 100 or 21',
    ],
  );
});

test('policies.yaml gives the same settings in dev, the Terraform plan and the gcloud dry run', {
  skip: skipUnlessFull,
}, async (t) => {
  const config = await readConfig('policies');
  const withoutSubscribers = config.slice(0, config.indexOf('subscribers:'));
  const [dev, plan, dryRun] = await Promise.all([
    underDev(config),
    inPlan(config),
    inDryRun(withoutSubscribers),
  ]);
  assert.deepEqual(compareWithDev(dev, plan), []);
  const isOfFunctions = (key: string): boolean =>
    isOfScript(key) && !/^subscription (index|mirror|billing)\b/.test(key);
  const allowed = 'payments,payments-return,reminders-due,reminders-return,searches-quiet,searches-return';
  assert.deepEqual(compare(plan, dryRun, isOfFunctions), [
    `republisher: ALLOWED_TOPICS is billing-return,index-return,${allowed} or ${allowed}`,
  ]);

  const { resources } = await planStack(there!, config);
  const planned = resources
    .filter(({ address }) => /topic_iam_member\.(targets|republisher)\[/.test(address))
    .map(({ values }) => values['topic']);
  assert.deepEqual(new Set(planned), new Set(['billing-return', 'index-return', ...allowed.split(',')]));
  const commands = await printDryRun(withoutSubscribers);
  const granted = [...commands.matchAll(/topics add-iam-policy-binding (\S+) .*republisher-run@/g)].map(
    ([, topic]) => topic,
  );
  assert.deepEqual(new Set(granted), new Set(['republisher-dead-letters', ...allowed.split(',')]));
  t.diagnostic(`${[...plan.keys()].filter(isSetting).length} settings`);
});

test('terraform-only.yaml gives the same settings in dev and in the Terraform plan', {
  skip: skipUnlessFull,
}, async () => {
  const config = await readConfig('terraform-only');
  const [dev, plan] = await Promise.all([underDev(config), inPlan(config)]);
  assert.deepEqual(
    compareWithDev(dev, plan, (key) => isSetting(key) && !CLOUD_RUN_ADDRESSES.test(key)),
    [],
  );
});
