/**
 * Changes of what is deployed, against the state that an apply left: the same plan again changes nothing, and what would
 * lose messages is refused by Terraform and named by the check.
 */
import assert from 'node:assert/strict';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { actionsOf, lost, type ShownPlan } from './lost.ts';
import { needsProvider } from './google/server.ts';
import { apply, outputOf, runPlan, showPlan } from './plans.ts';
import { terraform } from './terraform.ts';

const there = await terraform({ newProject: true });
const EXAMPLE = 'examples/complete';

// A suite that is skipped is not counted; a test is.
test('Terraform is there', needsProvider, () => {});

type Variables = Readonly<Record<string, string>>;
const APPLIED = { app_engine_location: 'europe-west', app_engine_service: 'default' };
/** Saves time. Only one test depends on what the APIs return. */
const AS_STORED = '-refresh=false';
const QUEUES = '-target=module.queues';

const planned = async (more: Variables, ...flags: string[]): Promise<ShownPlan> =>
  JSON.parse(await showPlan(there!, 'complete', more, AS_STORED, ...flags)) as ShownPlan;

/** Terraform's own words for a plan that is refused, on one line. */
const refused = async (more: Variables, ...flags: string[]): Promise<string> => {
  const { code, output } = await runPlan(there!, 'complete', { ...APPLIED, ...more }, AS_STORED, ...flags);
  assert.equal(code, 1, output);
  return output.replaceAll(/\s*\n[│|]?\s*/g, ' ');
};

/** With texts of a file replaced for a while. */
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

describe('with Terraform:', { skip: there === undefined }, () => {
  let applyOutput: string;
  before(async () => {
    applyOutput = await apply(there!, 'complete', APPLIED);
  });
  after(async () => there?.close());

  test('no build starts before its grants have had two minutes to take effect', () => {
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

  test('what was applied is planned again without a change', async () => {
    assert.match(outputOf(await runPlan(there!, 'complete', APPLIED)), /^No changes\./m);
  });

  const MAIN = `${EXAMPLE}/main.tf`;
  const QUEUE = /google_cloud_tasks_queue\.queues\["delay-b"\] has lifecycle\.prevent_destroy/;

  test('a queue that is left out is not deleted with what waits in it', async () => {
    assert.match(await refused({ queues: '["delay-a"]' }, QUEUES), QUEUE);
  });

  test('a queue that drains stays, is sent nothing new, and is served', async () => {
    const plan = await planned({ ...APPLIED, queues: '["delay-a"]', draining_queues: '["delay-b"]' });
    assert.doesNotMatch(actionsOf(plan).join('\n'), /google_cloud_tasks_queue\./);
    assert.match(JSON.stringify(plan), /"DELAY_QUEUES":"[^",]*delay-a","DRAINING_QUEUES":"[^",]*delay-b"/);
    assert.deepEqual(lost(plan), []);
  });

  test('a queue that drains and is sent messages is refused', async () => {
    assert.match(
      await refused({ draining_queues: '["delay-a"]' }, QUEUES),
      /same key is in both queues and draining_queues/,
    );
  });

  test('another suffix or region of the queues does not replace them', async () => {
    const location = '  location        = var.region\n';
    for (const to of [`${location}  name_suffix = "-2"\n`, '  location = "us-east1"\n'])
      assert.match(await changed(MAIN, { [location]: to }, async () => refused({}, QUEUES)), QUEUE);
  });

  test('another filter, source or name of a function does not replace its subscription', async () => {
    // One change for each of three functions; the fourth has none.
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

  test('functions move to another region with their subscriptions, queues and records', async () => {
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

  test('without the protection, the check names what would be lost', async () => {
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

  test('the service of App Engine stays where it is when the region of the app is left out', async () => {
    const said = outputOf(await runPlan(there!, 'complete', { app_engine_service: 'default' }, AS_STORED));
    assert.match(said, /google_app_engine_application\.app\[0\] will be destroyed/);
    assert.match(said, /0 to add, 0 to change, 1 to destroy/);
  });

  test('a new app in another region than the queues is rejected', async () => {
    assert.match(
      await refused({ app_engine_location: 'us-central' }, '-state=empty.tfstate'),
      /app_engine\.location must be the region of the queues/,
    );
  });
});
