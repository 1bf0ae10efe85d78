/** Tests the dashboard's log-based metrics on both routes. gcloud.test.ts compares the routes with each other. */
import assert from 'node:assert/strict';
import { cpSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { factsOfDryRun } from './facts/dry-run-facts.ts';
import { differences, type Facts } from './facts/facts.ts';
import { factsOfPlan } from './facts/plan-facts.ts';
import { passesLogFilter } from './filters.ts';
import { WITH_APIS } from './gcloud-project/failure-points.ts';
import { projects } from './gcloud-project/project.ts';
import { withFakeGcloud } from './deploy-command/without-readers.ts';
import type { JsonObject } from './module.ts';
import { readPlan } from './plans.ts';

const ONCE = '--function=once:dedup:orders:unique';
const FIFO = '--function=ledger:fifo:entries:ordered';
const OWN_DESCRIPTION = '--description=pubsub-guarantees: Messages.\n';
const DENIED = {
  ASKED: 'logging metrics',
  REFUSAL: 'PERMISSION_DENIED: The caller does not have permission.',
};

const all = await projects();
after(async () => all.close());
const first = await all.run([ONCE], { state: await all.project(WITH_APIS) });
const planned = factsOfPlan((await readPlan('complete')).resources);

const dryRun = async (...args: readonly string[]): Promise<string> =>
  (await all.run([...args, '--dry-run'])).out;
const metricsIn = (state: string): readonly string[] =>
  readdirSync(state).flatMap((name) => /(?<=^logging metrics ).*/.exec(name)?.[0] ?? []);
const metricChanges = (changes: readonly string[]): readonly string[] =>
  changes.flatMap((line) => /(?<=^logging metrics )\w+ \w+/.exec(line)?.[0] ?? []);

const metricsMatching = (facts: Facts, resource: JsonObject, jsonPayload: JsonObject): readonly string[] =>
  [...facts].flatMap(([name, { filter = '' }]) => {
    const key = /^lines of metric pubsub_guarantees_(\w+)/.exec(name)?.[1];
    return key !== undefined && passesLogFilter(filter, { resource, jsonPayload }) ? [key] : [];
  });
const onCloudRun = (name: string): JsonObject => ({
  type: 'cloud_run_revision',
  labels: { service_name: name },
});
const PUBLISHED = { message: 'published', lateMs: 0 };

test("each metric counts its own lines, and only those of the deployment's services", () => {
  for (const [line, expected] of [
    [{ message: 'done', reason: 'duplicate' }, ['dropped']],
    [{ message: 'done', reason: 'stale' }, ['dropped']],
    [{ message: 'done', reason: 'held' }, []],
    [{ message: 'released', reason: 'handled', waitedMs: 0 }, ['held', 'held_wait']],
    [{ message: 'released', reason: 'duplicate', waitedMs: 5 }, ['dropped', 'held', 'held_wait']],
    [PUBLISHED, []],
  ] as const) {
    assert.deepEqual(metricsMatching(planned, onCloudRun('payments-pipe'), line), expected);
    assert.deepEqual(metricsMatching(planned, onCloudRun('another-program'), line), []);
  }
});

test("the lateness metric reads the republisher's lines on App Engine and on Cloud Run", async () => {
  const onAppEngine = { type: 'gae_app', labels: { module_id: 'republisher' } };
  assert.deepEqual(metricsMatching(planned, onAppEngine, PUBLISHED), ['lateness']);
  const facts = factsOfDryRun(await dryRun('--function=later:delay:orders:due', '--republisher=cloud-run'));
  assert.deepEqual(metricsMatching(facts, onCloudRun('republisher'), PUBLISHED), ['lateness']);
  assert.match(
    facts.get('chart Lateness of delayed messages, 99th percentile')?.['filter'] ?? '',
    /"cloud_run_revision"/,
  );
});

test('a deployment gets no metric or chart that none of its programs can feed', async () => {
  assert.deepEqual(
    [...factsOfDryRun(await dryRun(ONCE)).keys()].filter((name) => /^(metric|chart) /.test(name)),
    ['metric pubsub_guarantees_dropped', 'chart Dropped duplicates'],
  );
});

test('comparing the routes detects another definition, filter or chart of a metric', async () => {
  const out = await dryRun(FIFO);
  for (const [from, to, expected] of [
    ['/held.json', '/held_wait.json', /^metric pubsub_guarantees_held: /],
    ['waitedMs', 'waited', /^lines of metric pubsub_guarantees_held: /],
    ['user/pubsub_guarantees_dropped', 'user/other', /^chart Dropped duplicates: /],
  ] as const)
    assert.match(differences(factsOfDryRun(out), factsOfDryRun(out.replace(from, to))).join(), expected);
});

test('a second run of gcloud.sh changes no metric', async () => {
  assert.deepEqual(metricChanges((await all.run([ONCE], { state: first.state })).changes), []);
});

test('gcloud.sh adds a new function to an existing metric, although the dashboard exists', async () => {
  const { changes } = await all.run([ONCE, '--function=twice:dedup:orders:other'], { state: first.state });
  assert.deepEqual(metricChanges(changes), ['update pubsub_guarantees_dropped']);
  assert.match(changes.at(-1) ?? '', /service_name = \("once" OR "twice"\)/);
});

test('gcloud.sh warns and creates the dashboard if it may not create a metric', async () => {
  const { code, err, changes } = await all.run([ONCE], {
    state: await all.project(WITH_APIS),
    faults: DENIED,
  });
  assert.equal(code, 0, err);
  assert.match(
    err,
    /warning: The log-based metric pubsub_guarantees_dropped was not saved.*PERMISSION_DENIED/,
  );
  assert.match(changes.at(-1) ?? '', /^monitoring dashboards create/);
});

test('gcloud.sh --destroy also removes the metric of a retired function', async () => {
  const state = await all.project(WITH_APIS);
  writeFileSync(join(state, 'logging metrics pubsub_guarantees_held'), OWN_DESCRIPTION);
  assert.deepEqual(metricsIn((await all.run([ONCE, '--destroy'], { state })).state), []);
});

test('gcloud.sh --destroy names a metric that it may not delete, and continues', async () => {
  const { code, err, out } = await all.run([ONCE, '--destroy'], { state: first.state, faults: DENIED });
  assert.equal(code, 0, err);
  assert.match(out, /^# kept: the log-based metric pubsub_guarantees_dropped/m);
});

const CONFIG =
  'project: demo-project\nregion: europe-west1\nfunctions: { once: { kind: dedup, from: orders, to: unique } }\n';
const DESTROY = { with: 'gcloud', destroy: true, input: 'demo-project\n' } as const;
const TERRAFORM_METRIC = 'pubsub_guarantees_dropped_0a1b2c';

test("deploy --destroy with `alerts: false` removes the script's metrics, but not Terraform's", async (t) => {
  const [project, , state] = await withFakeGcloud(t);
  cpSync(first.state, state, { recursive: true });
  writeFileSync(join(state, `logging metrics ${TERRAFORM_METRIC}`), OWN_DESCRIPTION);
  const { code, output } = await project.deploy(`${CONFIG}alerts: false\n`, DESTROY);
  assert.equal(code, 0, output);
  assert.deepEqual(metricsIn(state), [TERRAFORM_METRIC]);
});

test('deploy --destroy warns and continues if it may list metrics but not delete them', async (t) => {
  const [project, , state] = await withFakeGcloud(t);
  cpSync(first.state, state, { recursive: true });
  const { code, output } = await project.deploy(CONFIG, DESTROY, {
    ...DENIED,
    ASKED: 'logging metrics delete',
  });
  assert.equal(code, 0, output);
  assert.match(output, /Warning: the log-based metric pubsub_guarantees_dropped was not deleted/);
});

test("deploy and --destroy leave a user's metric of the same name unchanged", async (t) => {
  const [project, , state] = await withFakeGcloud(t);
  cpSync(first.state, state, { recursive: true });
  const file = join(state, 'logging metrics pubsub_guarantees_dropped');
  const flags = '--description=Expired messages\n--log-filter=jsonPayload.message="expired"\n';
  writeFileSync(file, flags);
  const deployed = await project.deploy(`${CONFIG}alerts: { channels: [] }\n`, { with: 'gcloud', yes: true });
  assert.match(deployed.output, /pubsub_guarantees_dropped belongs to another program/);
  const removed = await project.deploy(CONFIG, DESTROY);
  assert.equal(removed.code, 0, removed.output);
  assert.equal(readFileSync(file, 'utf8'), flags);
});
