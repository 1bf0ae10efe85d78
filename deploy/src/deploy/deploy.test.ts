/**
 * Tests the parts of `deploy` that need neither Terraform nor gcloud. deploy/checks/src/deploy-*.check.ts run the
 * whole command.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { loadConfig } from '../config/index.ts';
import { readSettings } from '../../../emulator/src/commands/index.ts';
import { gcloudArguments } from './gcloud/gcloud-arguments.ts';
import { runDeploy } from './index.ts';
import { requireNoLoss } from './loss-refusal.ts';
import { compareLayouts, type DeploymentLayout } from './losses.ts';
import { findLosses, type ResourceChange } from './plan/plan.ts';

const folder = mkdtempSync(join(tmpdir(), 'deploy-'));
after(() => rmSync(folder, { recursive: true }));

function write(name: string, content: string | Buffer): string {
  writeFileSync(join(folder, name), content);
  return join(folder, name);
}

const BILLING = { topic: 'orders', once: true, inOrder: true, later: true };
const LAYOUT: DeploymentLayout = {
  project: 'my-shop',
  region: 'europe-west1',
  database: 'records',
  prefix: 'shop',
  republisher: 'Cloud Run',
  functions: { reminders: { kind: 'delay', from: 'orders', to: 'due' } },
  subscribers: { billing: BILLING },
};

const lossesAfter = (change: Partial<DeploymentLayout>) => compareLayouts(LAYOUT, { ...LAYOUT, ...change });

for (const [change, problem, option = 'retire'] of [
  [{ functions: {} }, /"reminders" is removed or renamed/],
  [{ functions: { reminders: { kind: 'delay', from: 'sales', to: 'due' } } }, /changes its source/],
  [
    { functions: { reminders: { kind: 'delay', from: 'orders', to: 'late' } } },
    /changes its target/,
    'accept',
  ],
  [{ functions: { reminders: { kind: 'dedup', from: 'orders', to: 'due' } } }, /changes its kind/, 'accept'],
  [{ subscribers: { invoices: BILLING } }, /"billing" is removed or renamed/],
  [{ subscribers: { billing: { ...BILLING, topic: 'sales' } } }, /changes its source/],
  [{ subscribers: { billing: { ...BILLING, later: false } } }, /loses `later`/],
  [{ subscribers: { billing: { ...BILLING, inOrder: false } } }, /loses `inOrder`/, 'accept'],
  [
    { functions: { reminders: { kind: 'delay', from: 'orders', to: 'due', filter: 'attributes:a' } } },
    /"reminders" changes its filter from none to `attributes:a`.*backlog lost/,
  ],
  [{ subscribers: { billing: { ...BILLING, filter: 'attributes:a' } } }, /"billing" changes its filter/],
  [{ subscribers: { billing: { ...BILLING, orderingKeys: true } } }, /gains `orderingKeys`.*backlog lost/],
  [{ republisher: null }, /republisher \(Cloud Run\) is removed/],
] as const) {
  test(`deploy requires --${option} for a config change that could lose messages: ${problem.source}`, () => {
    const losses = lossesAfter(change);
    assert.equal(losses.length, 1);
    assert.throws(() => requireNoLoss(losses, ['other']), problem);
    const names = [losses[0]?.name ?? ''];
    const [retired, accepted] = option === 'retire' ? [names, []] : [[], names];
    assert.throws(
      () => requireNoLoss(losses, accepted, retired),
      problem,
      'the other option must not permit it',
    );
    assert.deepEqual(requireNoLoss(losses, retired, accepted), losses);
  });
}

for (const [removed, expected, unexpected] of [
  [{ kind: 'dedup' }, /a copy of a processed message would run again/, /delayed|schedules|streams/],
  [{ kind: 'delay' }, /delayed messages.*schedules/, /streams/],
  [{ kind: 'fifo' }, /held messages/, /delayed|schedules/],
  [{ kind: 'fifo', returns: true }, /delayed messages.*held messages/, /schedules/],
  [{ kind: 'pipeline' }, /delayed messages.*schedules.*held messages.*run again/, undefined],
] as const) {
  test(`the refusal names only the work that a removed function can store: ${JSON.stringify(removed)}`, () => {
    const functions = { old: { ...removed, from: 'orders', to: 'due' } };
    const problem = compareLayouts({ ...LAYOUT, functions }, { ...LAYOUT, functions: {} })[0]?.problem ?? '';
    assert.match(problem, expected);
    if (unexpected) assert.doesNotMatch(problem, unexpected);
  });
}

test('one error names every option that is no longer needed', () => {
  assert.throws(
    () => requireNoLoss([], ['topics/a'], ['topics/b']),
    /--retire topics\/a matches nothing.*\n--accept topics\/b matches nothing.*\nOmit these options/,
  );
});

for (const [consumer, change] of [
  ['function', { functions: { nudges: { kind: 'delay', from: 'orders', to: 'due' } } }],
  ['subscriber', { subscribers: { invoices: BILLING } }],
] as const) {
  test(`the warning about a renamed ${consumer} says to cancel its schedules before setting them again`, () => {
    const problem = lossesAfter(change)[0]?.problem ?? '';
    assert.match(problem, /Cancel its recurring schedules first.*set its schedules again/);
    assert.doesNotMatch(problem, /delayed messages would never|dead letters/);
  });
}

test('the warning about a changed target links to the steps that move the waiting messages', () => {
  const [loss] = lossesAfter({ functions: { reminders: { kind: 'delay', from: 'orders', to: 'late' } } });
  assert.match(loss?.problem ?? '', /docs\/deploy\/changes\.md#change-the-target-of-a-delay-function/);
});

test('deploy stops if `debounce` or a return topic is removed, but not if one is added', () => {
  const plain = { kind: 'delay', from: 'orders', to: 'due' };
  const layout = (
    reminders: DeploymentLayout['functions'][string],
    billing: DeploymentLayout['subscribers'][string] = BILLING,
  ) => ({
    ...LAYOUT,
    functions: { reminders },
    subscribers: { billing },
  });
  const selecting = layout({ ...plain, returns: true, debounces: false });
  const debouncing = layout({ ...plain, returns: true, debounces: true });
  const debounce = { key: 'body:/id', wait: '1s', maxWait: '1m' };
  for (const [more, fewer, problem] of [
    [selecting, LAYOUT, /"reminders" loses its last policy, and with it the return topic/],
    [debouncing, selecting, /"reminders" loses `debounce`/],
    [
      layout(plain, { ...BILLING, later: false, debounce }),
      layout(plain, { ...BILLING, later: false }),
      /"billing" loses `debounce`/,
    ],
  ] as const) {
    assert.throws(() => requireNoLoss(compareLayouts(more, fewer), []), problem);
    assert.deepEqual(compareLayouts(fewer, more), []);
  }
});

test("deploy stops if a subscriber's last option that uses the queue is removed, but not if it is replaced", () => {
  const plain = { topic: 'orders', once: false, inOrder: false, later: false };
  const problemsOf = (before: object, after: object): string =>
    compareLayouts(
      { ...LAYOUT, subscribers: { billing: { ...plain, ...before } } },
      { ...LAYOUT, subscribers: { billing: { ...plain, ...after } } },
    )
      .map(({ problem }) => problem)
      .join();
  const [retry, throttle] = [{ after: ['1m'] }, { limit: 1, per: '1s' }];
  assert.match(problemsOf({ retry }, {}), /loses `retry`/);
  assert.match(problemsOf({ throttle }, {}), /loses `throttle`/);
  assert.equal(problemsOf({ later: true, retry }, { throttle, orderingKeys: false }), '');
  const store = 'postgres';
  assert.match(problemsOf({ store, once: {} }, { store, inbox: true }), /from `once` to `inbox`/);
});

test('--retire cannot accept a change of project, region, database or prefix', () => {
  for (const key of ['project', 'region', 'database', 'prefix']) {
    assert.throws(
      () => requireNoLoss(lossesAfter({ [key]: 'other' }), [key]),
      ({ message }: Error) => message.includes(`The ${key} changes`) && !message.includes('--retire'),
    );
  }
});

test('adding a subscriber needs no option, and an unused option is rejected', () => {
  const losses = lossesAfter({ subscribers: { billing: BILLING, audit: BILLING } });
  assert.deepEqual(losses, []);
  assert.throws(() => requireNoLoss(losses, ['billing']), /--retire billing matches nothing/);
  assert.throws(() => requireNoLoss(losses, [], ['billing']), /--accept billing matches nothing/);
});

const deletion = (address: string, before: Record<string, unknown>): ResourceChange => ({
  address: `module.guarantees.${address}`,
  type: /(google_\w+|terraform_data)/.exec(address)?.[0] ?? '',
  change: { actions: ['delete'], before, after: null },
});

test("--accept for a function's edit does not authorize deleting its subscription", () => {
  const input = { ...LAYOUT, functions: { reminders: { kind: 'dedup', from: 'orders', to: 'due' } } };
  const topology = {
    address: 'module.guarantees.terraform_data.topology',
    type: 'terraform_data',
    change: { actions: ['update'], before: { input: LAYOUT }, after: { input } },
  };
  const subscription = deletion('module.functions["reminders"].google_pubsub_subscription.push', {
    name: 'reminders-push',
  });
  const losses = findLosses({ resource_changes: [topology, subscription] });
  assert.throws(
    () => requireNoLoss(losses, [], ['reminders']),
    /with: --accept reminders --retire reminders\n/,
  );
});

test('--retire for a function does not authorize deleting a topic with the same name', () => {
  const losses = findLosses({
    resource_changes: [
      deletion('module.functions["reminders"].google_pubsub_subscription.push', { name: 'reminders-push' }),
      deletion('google_pubsub_topic.topics["reminders"]', { name: 'reminders' }),
    ],
  });
  assert.throws(() => requireNoLoss(losses, ['reminders']), /--retire reminders --retire topics\/reminders/);
});

test('a project change is rejected only if the deployment has a subscription, queue or database', () => {
  const moved: ResourceChange = {
    address: 'module.guarantees.terraform_data.topology',
    type: 'terraform_data',
    change: {
      actions: ['update'],
      before: { input: LAYOUT },
      after: { input: { ...LAYOUT, project: 'paid' } },
    },
  };
  const lossesWith = (address: string) =>
    findLosses({ resource_changes: [moved, deletion(address, { name: 'orders' })] });
  assert.deepEqual(lossesWith('google_service_account.app[0]'), []);
  assert.deepEqual(
    lossesWith('google_pubsub_topic.topics["orders"]').map(({ name }) => name),
    ['topics/orders'],
  );
  for (const type of ['pubsub_subscription', 'cloud_tasks_queue', 'firestore_database', 'firestore_field']) {
    assert.throws(
      () => requireNoLoss(lossesWith(`google_${type}.any`), []),
      /The project changes.*--destroy/s,
    );
  }
});

test('--destroy cannot be combined with --retire or --check-plan', async () => {
  const options = {
    with: 'terraform',
    dryRun: false,
    yes: true,
    destroy: true,
    doctor: async () => 0,
  } as const;
  await assert.rejects(runDeploy({ ...options, retire: ['billing'] }), /cannot be combined/);
  await assert.rejects(runDeploy({ ...options, checkPlan: 'plan.json' }), /cannot be combined/);
});

test('--check-plan rejects a plan that could lose messages, an incomplete plan and a non-plan file', async () => {
  const check = async (content: string | Buffer) =>
    runDeploy({
      with: 'terraform',
      dryRun: false,
      yes: false,
      checkPlan: write('plan.json', content),
      doctor: async () => assert.fail('the doctor ran'),
    });
  const plan = {
    planned_values: {},
    resource_changes: [
      deletion('terraform_data.topology', { input: LAYOUT }),
      deletion('module.subscribers["billing"].google_pubsub_subscription.pull', { name: 'billing' }),
    ],
  };
  await assert.rejects(check(Buffer.from(`\uFEFF${JSON.stringify(plan)}`)), /"billing" is removed/);
  await assert.rejects(check('{"planned_values":{},"errored":true}'), /incomplete/);
  for (const content of ['', 'null', 'Plan: 3 to add', '{"format_version":"1.0","values":{}}']) {
    await assert.rejects(check(content), /is not a Terraform plan/);
  }
});

test("--check-plan rejects the end of our database's point-in-time recovery, unless it is accepted", async () => {
  const [on, off] = ['ENABLED', 'DISABLED'].map((state) => ({
    name: 'shop',
    point_in_time_recovery_enablement: `POINT_IN_TIME_RECOVERY_${state}`,
  }));
  const check = async (module: string, before: unknown, after: unknown, accept: string[] = []) => {
    const type = 'google_firestore_database';
    const change = { actions: ['update'], before, after };
    const modules = { store: { module: { variables: { collection_prefix: {} } } }, own: { module: {} } };
    const plan = {
      planned_values: {},
      configuration: { root_module: { module_calls: modules } },
      resource_changes: [{ address: `module.${module}.${type}.database[0]`, type, change }],
    };
    const checkPlan = write('recovery.json', JSON.stringify(plan));
    return runDeploy({
      with: 'terraform',
      dryRun: false,
      yes: false,
      checkPlan,
      accept,
      doctor: async () => 0,
    });
  };
  await assert.rejects(
    check('store', on, off),
    /point_in_time_recovery = true.*--accept stores\/firestore$/s,
  );
  assert.equal(await check('store', on, off, ['stores/firestore']), 0);
  assert.equal(await check('store', on, on), 0);
  assert.equal(await check('store', off, off), 0);
  assert.equal(await check('own', on, off), 0);
});

test('deploy --with gcloud reports the line number of each config setting that it does not support', () => {
  const file = write(
    'unsupported.yaml',
    `subscribers:
  billing: { topic: orders }
serviceAccount: app@my-shop.iam.gserviceaccount.com
republisher: { createApp: true }
topics: { unused: {}, theirs: { existing: true } }
functions:
  later: { kind: delay, from: sales, to: due, env: { HANDLER_TIMEOUT: 1m } }
  once: { kind: dedup, from: sales, to: unique, env: { DEDUP_LEASE: 20s } }
`,
  );
  assert.throws(
    () => gcloudArguments(loadConfig(file), 'build'),
    ({ message }: Error) => {
      const lines = [...message.matchAll(/:(\d+): --with gcloud cannot .*Deploy with Terraform/g)];
      assert.deepEqual(
        lines.map(([, line]) => Number(line)),
        [2, 3, 4, 5, 8],
      );
      return true;
    },
  );
});

test('deploy --with gcloud passes every alert channel to the script', () => {
  const [first, second] = [1, 2].map((id) => `projects/my-shop/notificationChannels/${id}`);
  for (const channels of [first, `${first},${second}`]) {
    const file = write(
      'channels.yaml',
      `alerts: { channels: [${channels}] }\nfunctions: { once: { kind: dedup, from: sales, to: unique } }`,
    );
    const flags = gcloudArguments(loadConfig(file), 'build');
    assert.ok(flags.includes(`--notification-channels=${channels}`), flags.join(' '));
  }
});

test("a file that loses messages stops deploy, but not --destroy or an operator's command", async () => {
  const functions = '{ one: { kind: dedup, from: aaa, to: bbb }, two: { kind: fifo, from: bbb, to: ccc } }';
  const config = write('lossy.yaml', `functions: ${functions}\nbuild: { env: { A: "amqp://a:b@host" } }`);
  const options = { config, with: 'terraform', dryRun: true, yes: true, doctor: async () => 0 } as const;
  await assert.rejects(runDeploy(options), /:1: Behind one, from of two .*\n.*:2: A of build.env/);
  // The removal gets as far as the next check, which needs no network.
  await assert.rejects(runDeploy({ ...options, destroy: true }), /^Error: \S+ does not set `project`/);
  await readSettings({ file: config });
});
