/** Tests that a release with gcloud removes nothing early, and overwrites or removes only its own resources. */
import assert from 'node:assert/strict';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { mayClearSecrets } from '../../src/deploy/gcloud/gcloud-inventory.ts';
import { WITH_APIS } from './gcloud-project/failure-points.ts';
import { addVersion, projects } from './gcloud-project/project.ts';
import { withFakeGcloud } from './deploy-command/without-readers.ts';

const configOf = (settings: string): string => `project: demo-project
region: europe-west1
alerts: false
functions:
  billing: { to: unique, ${settings} }
`;
const YES = { with: 'gcloud', yes: true } as const;
const RETIRE = { ...YES, retire: ['billing'] };
const FAILED_CHECK = { LACKING: 'cloudbuild.builds.create' };
const FAILED_BUILD = { ASKED: 'functions deploy', REFUSAL: 'Build failed: npm error' };
const FUNCTION = 'functions billing';
const QUEUE = 'tasks queues delay';
const SUBSCRIPTION = 'pubsub subscriptions billing-push';

test('a subscription is replaced after the checks, and is paused until a release succeeds', async (t) => {
  const [project, , state] = await withFakeGcloud(t);
  const subscription = () => readFileSync(join(state, SUBSCRIPTION), 'utf8');
  await project.deploy(configOf('kind: dedup, from: orders'), YES);
  const original = subscription();
  const changed = configOf("kind: dedup, from: sales, filter: 'attributes:paid'");

  const unchecked = await project.deploy(changed, RETIRE, FAILED_CHECK);
  assert.equal(subscription(), original);
  assert.match(
    unchecked.output,
    /because its topic changes.*until a release succeeds.*--retire replaces it again.*You lack permissions/s,
  );
  assert.doesNotMatch(unchecked.output, /The deployment stopped.*billing-push/s);

  for (const options of [RETIRE, YES]) {
    const { output } = await project.deploy(changed, options, FAILED_BUILD);
    assert.match(
      output,
      /The deployment stopped.*until a release succeeds.*--retire .*can lose those messages/s,
    );
    assert.match(subscription(), /--topic=sales.*attributes:paid/s);
    assert.doesNotMatch(subscription(), /--push-endpoint/);
  }
  assert.match(
    readFileSync(`${state} calls`, 'utf8'),
    /'delete' 'billing-push'.*\n.*'create' 'billing-push'/,
  );
  assert.equal((await project.deploy(changed, YES)).code, 0);
  assert.match(subscription(), /--push-endpoint=https/);

  const fault = { ASKED: 'pubsub subscriptions create', REFUSAL: 'UNAVAILABLE' };
  const { output } = await project.deploy(configOf('kind: dedup, from: orders'), RETIRE, fault);
  assert.match(output, /billing-push was deleted and not created again/);
});

test('a snapshot moves the backlog after a changed filter, but not after added ordering', async (t) => {
  const [project] = await withFakeGcloud(t);
  const filtered = "kind: dedup, from: orders, filter: 'attributes:paid'";
  await project.deploy(configOf('kind: dedup, from: orders'), YES);
  const moved = await project.deploy(configOf(filtered), RETIRE);
  assert.equal(moved.code, 0, moved.output);
  assert.match(moved.output, /A snapshot moves its backlog.*Moved the backlog to billing-push/s);
  const { output } = await project.deploy(configOf(`${filtered}, orderingKeys: true`), RETIRE);
  assert.match(output, /No snapshot can move its backlog, because it gains message ordering/);
  assert.doesNotMatch(output, /gcloud pubsub snapshots/);
});

test('a function that leaves Postgres loses its secret without being deleted', async (t) => {
  const [project, , state] = await withFakeGcloud(t);
  writeFileSync(join(state, 'secret database-url'), '');
  const stores = 'stores: { postgres: { secret: database-url, migrate: false } }';
  await project.deploy(configOf('kind: dedup, from: orders, store: postgres') + stores, YES);
  const { output } = await project.deploy(configOf('kind: dedup, from: orders'), {
    ...YES,
    accept: ['billing'],
  });
  assert.doesNotMatch(readFileSync(join(state, FUNCTION), 'utf8'), /database-url/);
  assert.match(output, /functions deploy billing .* --clear-secrets/);
  assert.doesNotMatch(output, /functions delete/);
});

test("Desk's worker loses the secrets of its last store, unless an operator has mounted another", () => {
  const workerWith = (...keys: string[]) => ({
    name: 'desk-worker',
    serviceConfig: {
      environmentVariables: { DESK_DESCRIPTION: '{"version":1,"stores":{"redis":{}}}' },
      secretEnvironmentVariables: keys.map((key) => ({ key, secret: 'url' })),
    },
  });
  assert.equal(mayClearSecrets(workerWith('REDIS_URL')), true);
  assert.equal(mayClearSecrets(workerWith('REDIS_URL', 'DATABASE_URL')), false);
});

/** Each resource's flags, separated by spaces. */
type Resources = Readonly<Record<string, string>>;
const DOMAIN = 'demo-project.iam.gserviceaccount.com';
const TERRAFORM = '--labels=goog-terraform-provisioned=true';
const OUR_FUNCTION = `--entry-point=delay --service-account=billing-run@${DOMAIN}`;
const PENDING = '--labels=pubsub-guarantees-pending=true';
const OWN_ENDPOINT = '--push-endpoint=https://shop.example';
const OWNERS: readonly (readonly ['stop at' | 'warn about' | 'accept', string, Resources])[] = [
  ['stop at', "a team's function", { [FUNCTION]: '--entry-point=charge' }],
  [
    'stop at',
    "a team's function with our entry point",
    { [FUNCTION]: '--entry-point=delay --service-account=shop' },
  ],
  ['stop at', "a team's desk-worker", { 'functions desk-worker': '--entry-point=work' }],
  [
    'stop at',
    "a team's subscription",
    { [SUBSCRIPTION]: OWN_ENDPOINT, 'pubsub topics billing-dead-letters': '' },
  ],
  ['stop at', "a team's export", { [SUBSCRIPTION]: '--bigquery-table=shop.orders' }],
  [
    'stop at',
    "a team's return subscription",
    { 'pubsub subscriptions billing-return': `--topic=billing-return ${OWN_ENDPOINT}` },
  ],
  ['stop at', "Terraform's function", { [FUNCTION]: `${OUR_FUNCTION} ${TERRAFORM}` }],
  ['stop at', "Terraform's subscription", { [SUBSCRIPTION]: TERRAFORM }],
  ['stop at', "Terraform's republisher", { 'pubsub topics republisher-dead-letters': TERRAFORM }],
  ['stop at', "a team's queue", { [QUEUE]: '--max-doublings=16' }],
  ['stop at', "a team's paused queue", { [QUEUE]: '--max-doublings=16', [`state of ${QUEUE}`]: '' }],
  [
    'warn about',
    'our changed wake queue',
    { 'tasks queues wake': '--max-doublings=16', 'pubsub topics ledger-dead-letters': '' },
  ],
  [
    'accept',
    'our queues without a deployment',
    { [QUEUE]: '--max-doublings=8', 'tasks queues wake': '--max-doublings=3' },
  ],
  ['accept', 'the queue that --destroy marked', { [QUEUE]: '--max-doublings=99' }],
  [
    'accept',
    'our changed queue',
    { [QUEUE]: '--max-doublings=16', 'pubsub topics republisher-dead-letters': '' },
  ],
  [
    'accept',
    'our changed queue that was paused before --destroy',
    { [QUEUE]: '--max-doublings=16', [`state of ${QUEUE}`]: '', 'role republisher_tasks': '' },
  ],
  ['stop at', "a team's pull subscription", { [SUBSCRIPTION]: '' }],
  ['accept', 'a labeled pull subscription', { [SUBSCRIPTION]: PENDING }],
  [
    'warn about',
    'the pull subscription of an unfinished deployment',
    { [SUBSCRIPTION]: '', 'pubsub topics billing-dead-letters': '' },
  ],
  [
    'stop at',
    "a team's function whose account has our name",
    { [FUNCTION]: `--entry-point=charge --service-account=billing-run@${DOMAIN}` },
  ],
  ['warn about', 'a function without an account', { [FUNCTION]: '--entry-point=delay' }],
  [
    'warn about',
    "our function's redirected subscription",
    { [FUNCTION]: OUR_FUNCTION, [SUBSCRIPTION]: OWN_ENDPOINT },
  ],
  ['accept', 'our function without its variables', { [FUNCTION]: OUR_FUNCTION }],
  [
    'accept',
    'our function after a failed first build',
    {
      [FUNCTION]: `--entry-point=delay --build-service-account=projects/demo-project/serviceAccounts/guarantees-build@${DOMAIN}`,
    },
  ],
  [
    'accept',
    'our subscription without its function',
    { [SUBSCRIPTION]: `${OWN_ENDPOINT} --push-auth-service-account=billing-push@${DOMAIN}` },
  ],
];

const CONFIG = `${configOf('kind: delay, from: orders')}  ledger: { kind: fifo, from: entries, to: ordered }\ndesk: true`;
const ARGS = ['--desk', '--function=billing:delay:orders:unique', '--function=ledger:fifo:entries:ordered'];
const AFTER_CHECKS = { ASKED: 'beta services identity', REFUSAL: 'The checks passed.' };

async function withResources(t: TestContext, resources: Resources) {
  const [project, , state] = await withFakeGcloud(t);
  const script = await projects();
  t.after(script.close);
  for (const api of WITH_APIS) writeFileSync(join(state, api), '0');
  for (const [name, flags] of Object.entries(resources)) {
    const place =
      name === SUBSCRIPTION && !flags.includes('--topic') ? '--topic=orders' : '--region=europe-west1';
    writeFileSync(join(state, name), `${place} ${flags} `.replaceAll(' ', '\n'));
  }
  return { project, script, state };
}

/** Returns the outputs of `deploy` and of the script. Both end after their checks. */
async function runChecks(t: TestContext, resources: Resources): Promise<readonly string[]> {
  const { project, script, state } = await withResources(t, resources);
  const { output } = await project.deploy(CONFIG, { with: 'gcloud', dryRun: true });
  assert.ok(!existsSync(`${state} changes`));
  return [output, (await script.run(ARGS, { state, faults: AFTER_CHECKS })).err];
}

/** The command gets no confirmation, and the script ends at its first change. */
async function assertRemoval(t: TestContext, resources: Resources, isStopped: boolean): Promise<void> {
  const { project, script, state } = await withResources(t, { ...resources, 'account billing-run': '' });
  // The script would continue after it failed to delete a log-based metric.
  const args = [...ARGS, '--destroy', '--no-monitoring'];
  const { err, changes } = await script.run(args, { state, failAt: 1 });
  assert.equal(changes.length, isStopped ? 0 : 1, err);
  if (isStopped) assert.match(err, /another program|Terraform manages/);
  // The command does not remove a function that has lost its variables.
  if (!isStopped && FUNCTION in resources) return;
  const { output } = await project.deploy(CONFIG, { with: 'gcloud', destroy: true });
  assert.equal(/^error: .*(another program|Terraform manages)/m.test(output), isStopped, output);
  assert.equal(output.includes('Kept:'), !isStopped, output);
}

for (const [verdict, subject, resources] of OWNERS) {
  test(`deploy and gcloud.sh ${verdict} ${subject}`, async (t) => {
    for (const output of await runChecks(t, resources)) {
      assert.equal(/Dry run|The checks passed/.test(output), verdict !== 'stop at', output);
      assert.equal(/serves another program|Terraform manages/.test(output), verdict === 'stop at', output);
      assert.equal(output.includes('may belong to another program'), verdict === 'warn about', output);
    }
  });

  test(`--destroy ${verdict === 'stop at' ? 'stops at' : 'accepts'} ${subject}`, async (t) =>
    assertRemoval(t, resources, verdict === 'stop at'));
}

test("a team's wake queue stops a deployment, but not a removal, which leaves it unchanged", async (t) => {
  const resources = { 'tasks queues wake': '--max-doublings=16' };
  for (const output of await runChecks(t, resources))
    assert.match(output, /queue wake probably serves another program/);
  await assertRemoval(t, resources, false);
});

test('a first run that stops directly after it creates a subscription can be repeated', async (t) => {
  const { script, state } = await withResources(t, {});
  const first = await script.run(ARGS, {
    state,
    environment: { KILL_AFTER: 'pubsub subscriptions create billing-push' },
  });
  assert.match(first.changes.at(-1)!, /create billing-push/);
  assert.match(
    (await script.run(ARGS, { state: first.state, faults: AFTER_CHECKS })).err,
    /The checks passed/,
  );
});

for (const id of ['billing-push', 'billing-return', 'billing-dead-letters', 'republisher-dead-letters']) {
  test(`--destroy stops at a pull subscription ${id} of another topic`, async (t) =>
    assertRemoval(t, { [`pubsub subscriptions ${id}`]: '--topic=sales' }, true));
}

test('--destroy stops at a first-generation function', async (t) =>
  assertRemoval(t, { [FUNCTION]: '--entry-point=delay --no-gen2' }, true));

test('an interrupted --destroy continues although the file names another source', async (t) =>
  assertRemoval(
    t,
    {
      [SUBSCRIPTION]: '--topic=sales',
      'pubsub subscriptions billing-dead-letters': '--topic=_deleted-topic_',
    },
    false,
  ));

test("--destroy keeps a team's return subscription and its topic if the file needs neither", async (t) => {
  const own = {
    'pubsub subscriptions billing-return': `--topic=billing-return ${OWN_ENDPOINT}`,
    'pubsub topics billing-return': '',
  };
  const { project, state } = await withResources(t, { ...own, [SUBSCRIPTION]: PENDING });
  const { code, output } = await project.deploy(configOf('kind: dedup, from: orders'), {
    with: 'gcloud',
    destroy: true,
    input: 'demo-project\n',
  });
  assert.equal(code, 0, output);
  assert.deepEqual(
    [SUBSCRIPTION, ...Object.keys(own)].map((name) => existsSync(join(state, name))),
    [false, true, true],
  );
});

test("gcloud.sh --destroy stops at a team's App Engine service, and its advice keeps the service", async (t) => {
  const { script, state } = await withResources(t, { 'app service republisher': '' });
  await addVersion(state, { service: 'republisher', id: 'site', variables: [], serves: true });
  const { err, changes } = await script.run([...ARGS, '--destroy'], { state });
  assert.match(err, /runs another program.*--app-engine-service default/);
  assert.deepEqual(changes, []);
  const advised = await script.run([...ARGS, '--destroy', '--app-engine-service=default'], { state });
  assert.deepEqual([advised.code, existsSync(join(advised.state, 'app service republisher'))], [0, true]);
});

test('gcloud.sh uses an existing queue that --queues names', async (t) => {
  const { script, state } = await withResources(t, { [QUEUE]: '--max-doublings=16' });
  const { err } = await script.run([...ARGS, '--queues=delay'], { state, faults: AFTER_CHECKS });
  assert.match(err, /The checks passed/);
});
