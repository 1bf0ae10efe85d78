/**
 * Plans changes to a deployment that has already been applied. An unchanged configuration must produce an empty plan.
 * If a change would lose messages, Terraform must reject it, and the `lost` check must report it.
 */
import assert from 'node:assert/strict';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { actionsOf, lost, type ShownPlan } from './plan-changes.ts';
import { needsProvider } from './google/server.ts';
import { apply, outputOf, runPlan, showPlan } from './plans.ts';
import { terraform } from './terraform.ts';

const there = await terraform({ newProject: true });
const EXAMPLE = 'examples/complete';

// The test runner does not count a skipped suite. This empty test appears as skipped if the tools are missing.
test('Terraform and the Google provider are installed', needsProvider, () => {});

type Variables = Readonly<Record<string, string>>;
const APPLIED = { app_engine_location: 'europe-west', app_engine_service: 'default' };
/** The Terraform flag that skips the state refresh, to save time. Only one test depends on what the APIs return. */
const AS_STORED = '-refresh=false';
const QUEUES = '-target=module.queues';

const planned = async (more: Variables, ...flags: string[]): Promise<ShownPlan> =>
  JSON.parse(await showPlan(there!, 'complete', more, AS_STORED, ...flags)) as ShownPlan;

/** Runs a plan that must fail, and returns Terraform's output as one line. */
const refused = async (more: Variables, ...flags: string[]): Promise<string> => {
  const { code, output } = await runPlan(there!, 'complete', { ...APPLIED, ...more }, AS_STORED, ...flags);
  assert.equal(code, 1, output);
  return output.replaceAll(/\s*\n[│|]?\s*/g, ' ');
};

/** Applies text replacements to a file while `work` runs. */
async function changed<Result>(file: string, edits: Variables, work: () => Promise<Result>): Promise<Result> {
  const path = join(there!.folder, file);
  const original = await readFile(path, 'utf8');
  let text = original;
  for (const [from, to] of Object.entries(edits)) {
    assert.ok(text.includes(from), `${from} is not in ${file}`);
    text = text.replace(from, to);
  }
  await writeFile(path, text);
  try {
    return await work();
  } finally {
    await writeFile(path, original);
  }
}

describe('Terraform plans safe changes to an applied deployment and rejects changes that lose data', {
  skip: there === undefined,
}, () => {
  let applyOutput: string;
  before(async () => {
    applyOutput = await apply(there!, 'complete', APPLIED);
  });
  after(async () => there?.close());

  test('a build starts only after a two-minute wait for its IAM grants', () => {
    const lines = applyOutput.split('\n');
    const lineOf = (pattern: RegExp): number => lines.findIndex((line) => pattern.test(line));
    for (const [module, grant, build] of [
      ['project', 'google_project_iam_member.build', 'google_cloudfunctions2_function'],
      [
        'republisher',
        'google_storage_bucket_iam_member.staging_default',
        'google_app_engine_standard_app_version',
      ],
    ]) {
      const granted = lineOf(new RegExp(`^module.${module}.${grant}.*Creation complete`));
      const waited = lineOf(new RegExp(`^module.${module}.terraform_data.build_grants.*"sleep 120"`));
      const built = lineOf(new RegExp(`${build}.*Creating`));
      assert.ok(
        granted >= 0 && granted < waited && waited < built,
        `${module}: ${granted}, ${waited}, ${built}`,
      );
    }
  });

  test('planning the applied configuration again shows no changes', async () => {
    assert.match(outputOf(await runPlan(there!, 'complete', APPLIED)), /^No changes\./m);
  });

  const MAIN = `${EXAMPLE}/main.tf`;
  const QUEUE = /google_cloud_tasks_queue\.queues\["delay-b"\] has lifecycle\.prevent_destroy/;

  test('removing a queue is rejected by prevent_destroy', async () => {
    assert.match(await refused({ queues: '["delay-a"]' }, QUEUES), QUEUE);
  });

  test('a queue that moves to draining_queues is kept and listed in the DRAINING_QUEUES variable', async () => {
    const plan = await planned({ ...APPLIED, queues: '["delay-a"]', draining_queues: '["delay-b"]' });
    assert.doesNotMatch(actionsOf(plan).join('\n'), /google_cloud_tasks_queue\./);
    assert.match(JSON.stringify(plan), /"DELAY_QUEUES":"[^",]*delay-a","DRAINING_QUEUES":"[^",]*delay-b"/);
    assert.deepEqual(lost(plan), []);
  });

  test('a queue that is in both queues and draining_queues is rejected', async () => {
    assert.match(
      await refused({ draining_queues: '["delay-a"]' }, QUEUES),
      /same key is in both queues and draining_queues/,
    );
  });

  test('changing the suffix or region of the queues is rejected by prevent_destroy', async () => {
    const location = '  location        = var.region\n';
    for (const to of [`${location}  name_suffix = "-2"\n`, '  location = "us-east1"\n'])
      assert.match(await changed(MAIN, { [location]: to }, async () => refused({}, QUEUES)), QUEUE);
  });

  test("changing a function's filter, source or name is rejected because it replaces the subscription", async () => {
    // Change the filter of one function, the source of a second and the name of a third. The fourth function is
    // unchanged.
    const edits = {
      '= each.value.function\n': '= each.value.function\n  filter = each.key == "ledger-fifo" ? "x" : null\n',
      'source = "orders", target': 'source = "ledger", target',
      'reminders     = {': 'memories = {',
    };
    const said = await changed(MAIN, edits, async () => refused({}));
    const kept = said.match(
      /[\w-]+(?="\]\.google_pubsub_subscription\.push has lifecycle\.prevent_destroy)/g,
    );
    assert.deepEqual(kept?.toSorted(), ['ledger-fifo', 'orders-once', 'reminders']);
  });

  test('moving functions to another region keeps their subscriptions, queues and records', async () => {
    const edits = {
      'region                = var.region': 'region = "europe-west4"',
      'region     = var.region\n  function': 'region = "europe-west4"\n  function',
    };
    const plan = await changed(MAIN, edits, async () => planned(APPLIED));
    const actions = actionsOf(plan).join('\n');
    assert.match(actions, /^delete\+create .*"orders-once"\]\.google_cloudfunctions2_function/m);
    assert.match(actions, /^update .*"orders-once"\]\.google_pubsub_subscription\.push/m);
    assert.deepEqual(lost(plan), []);
  });

  test('without prevent_destroy, the data loss check reports the queue that a plan would destroy', async () => {
    const plan = await changed(
      'modules/delay-queues/main.tf',
      { 'prevent_destroy = true': 'prevent_destroy = false' },
      async () => planned({ ...APPLIED, queues: '["delay-a","delay-c"]' }, QUEUES),
    );
    assert.deepEqual(
      lost(plan).map((line) => line.split(':')[0]),
      ['module.queues.google_cloud_tasks_queue.queues["delay-b"] (delay-b) is destroyed'],
    );
  });

  test('omitting app_engine_location removes only the app resource and keeps the App Engine service', async () => {
    const said = outputOf(await runPlan(there!, 'complete', { app_engine_service: 'default' }, AS_STORED));
    assert.match(said, /google_app_engine_application\.app\[0\] will be destroyed/);
    assert.match(said, /0 to add, 0 to change, 1 to destroy/);
  });

  test('a new App Engine app must be in the same region as the queues', async () => {
    assert.match(
      await refused({ app_engine_location: 'us-central' }, '-state=empty.tfstate'),
      /app_engine\.location must be the region of the queues/,
    );
  });
});
