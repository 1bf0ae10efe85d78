/**
 * Tests `deploy/gcloud.sh --destroy`. It removes the running services and keeps the resources that hold messages. It
 * can be resumed after an interruption, and deploying again restores everything that it removed.
 */
import assert from 'node:assert/strict';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import { EVERYTHING, kindsOf, WITH_APIS, WITH_APP } from './gcloud-project/failure-points.ts';
import { contents, type Faults, type Projects, projects, type Ran } from './gcloud-project/project.ts';

const all = await projects();
after(async () => all.close());
const empty = await all.project(WITH_APP);
const whole = await all.run(EVERYTHING, { state: empty });

const sameAs = async (one: Ran, other: Ran, what: string): Promise<void> => {
  assert.deepEqual(await contents(one.state), await contents(other.state), what);
};

const destroy = async (from: Ran, more: Parameters<Projects['run']>[1] = {}): Promise<Ran> =>
  all.run([...EVERYTHING, '--destroy'], { state: from.state, ...more });

const DEFAULT_ACCOUNT_GRANTS = [
  'projects on demo-project roles|artifactregistry.writer',
  'projects on demo-project roles|logging.logWriter',
  'storage buckets on gs:||staging.demo-project.appspot.com roles|storage.admin',
].map((grant) => `grant ${grant} serviceAccount:demo-project@appspot.gserviceaccount.com None`);

const gone = await destroy(whole);

test('--destroy removes services and grants, and pauses the resources that hold messages', async () => {
  const { code, err, out, state } = gone;
  assert.equal(code, 0, err);
  const left = await contents(state);
  const kinds = Object.keys(left).filter((name) => !/^(indexes|fields|value|app$)/.test(name));
  assert.deepEqual(kinds, [
    'database pubsub-guarantees',
    ...DEFAULT_ACCOUNT_GRANTS,
    'pubsub subscriptions orders-once-dead-letters',
    'pubsub subscriptions orders-once-push',
    'pubsub subscriptions orders-once-return',
    'pubsub subscriptions pay-dead-letters',
    'pubsub subscriptions pay-push',
    'pubsub subscriptions pay-return',
    'pubsub subscriptions republisher-dead-letters',
    'pubsub topics orders',
    'pubsub topics orders-once-dead-letters',
    'pubsub topics orders-once-return',
    'pubsub topics orders-unique',
    'pubsub topics pay-dead-letters',
    'pubsub topics pay-return',
    'pubsub topics payments',
    'pubsub topics payments-ready',
    'pubsub topics republisher-dead-letters',
    'redis instances guarantees',
    'role republisher_tasks',
    'state of tasks queues delay',
    'tasks queues delay',
    'tasks queues wake',
  ]);
  for (const name of ['pay-push', 'pay-return', 'pay-dead-letters'])
    assert.match(left[`pubsub subscriptions ${name}`] ?? '', /^--push-endpoint=$/m);
  for (const kept of kinds.filter((name) => !/^(state|grant)/.test(name))) {
    const id = kept.split(' ').at(-1) ?? '';
    assert.match(out, new RegExp(`^# kept: .*\\b${id}\\b`, 'm'));
  }
});

describe('a republisher on the default service, which --destroy keeps,', async () => {
  const args = ['--function=later:delay:orders:due', '--app-engine-service=default', '--no-monitoring'];
  const ASKED = 'iam service-accounts describe';
  const first = await all.run(args, { state: await all.project(WITH_APIS) });
  const countNewVersions = async ({ state }: Ran, faults: Faults): Promise<number> => {
    const { code, err, changes } = await all.run(args, { state, faults });
    assert.equal(code, 0, err);
    return changes.filter((command) => command.startsWith('app deploy ')).length;
  };

  test('gets a new version if its account is created again with another unique ID', async () => {
    const removed = await all.run([...args, '--destroy'], { state: first.state });
    assert.equal(await countNewVersions(removed, { ASKED, ANSWER: '200' }), 1);
  });

  test('keeps its version if the deployer may only list accounts', async () => {
    assert.equal(await countNewVersions(first, { ASKED, REFUSAL: 'PERMISSION_DENIED' }), 0);
  });
});

test('a deployment after --destroy restores the original state', async () => {
  const again = await all.run(EVERYTHING, { state: gone.state });
  assert.equal(again.code, 0, again.err);
  await sameAs(again, whole, 'deployed again');
});

test("--destroy removes the build account's grant even if its condition omits the upload buckets", async () => {
  const args = ['--function', 'once:dedup:orders:unique', '--enable-services'];
  const { state } = await all.run(args, { state: empty });
  const isForBuilds = (name: string) => name.endsWith('title=builds');
  const file = join(state, Object.keys(await contents(state)).find(isForBuilds) ?? '');
  const condition = await readFile(file, 'utf8');
  assert.match(condition, /buckets\/gcf-v2-uploads-/);
  await writeFile(file, condition.replace(/ \|\| \S+gcf-v2-uploads-"\)/, ''));
  const destroyed = await all.run([...args, '--destroy'], { state });
  assert.deepEqual(Object.keys(await contents(destroyed.state)).filter(isForBuilds), []);
});

describe('an interrupted --destroy completes when it is run again', { concurrency: 2 }, () => {
  for (const [number, command] of kindsOf(gone.changes)) {
    test(`rerunning --destroy completes it after a failure at command ${number}, ${command.slice(0, 60)}`, async () => {
      const broken = await destroy(whole, { failAt: number });
      assert.equal(broken.code, 1);
      assert.equal(broken.changes.length, number, `went on after ${command}`);
      const resumed = await destroy(broken);
      assert.equal(resumed.code, 0, resumed.err);
      await sameAs(resumed, gone, command);
    });
  }
});

test('--destroy changes nothing if a function missing from its arguments uses the same queues', async () => {
  const { code, err, changes } = await all.run(
    ['--function', 'orders-once:dedup:orders:orders-unique', '--desk', '--destroy'],
    { state: whole.state },
  );
  assert.equal(code, 1);
  assert.match(err, /The function pay uses the same queues/);
  assert.deepEqual(changes, []);
});

test('--destroy removes a saga function only if --function names it, and keeps its topics', async () => {
  const sagas =
    '--function order-sagas:saga:saga:stock,couriers --enable-services --app-engine-service later --no-desk'.split(
      ' ',
    );
  const deployed = await all.run(sagas, { state: empty });
  assert.equal(deployed.code, 0, deployed.err);
  const other = ['--function', 'orders-once:dedup:orders:orders-unique', '--no-desk', '--destroy'];
  const alone = await all.run(other, { state: deployed.state });
  assert.match(alone.err, /The function order-sagas uses the same queues/);
  assert.deepEqual([alone.code, alone.changes], [1, []]);
  const { code, err, state } = await all.run([...sagas, '--destroy'], { state: deployed.state });
  assert.equal(code, 0, err);
  const own = Object.keys(await contents(state)).filter((name) => /order-sagas|topics|grant/.test(name));
  assert.deepEqual(own, [
    ...DEFAULT_ACCOUNT_GRANTS,
    'pubsub subscriptions order-sagas-dead-letters',
    'pubsub subscriptions order-sagas-push',
    'pubsub topics couriers',
    'pubsub topics order-sagas-dead-letters',
    'pubsub topics republisher-dead-letters',
    'pubsub topics saga',
    'pubsub topics stock',
  ]);
});

test('--destroy with --dry-run prints its commands and changes nothing', async () => {
  const { code, out, changes } = await all.run([...EVERYTHING, '--destroy', '--dry-run'], {
    state: whole.state,
  });
  assert.equal(code, 0);
  assert.deepEqual(changes, []);
  assert.match(out, /^gcloud functions delete pay /m);
  assert.doesNotMatch(out, /^gcloud .* (create|deploy) /m);
});

test('--destroy in an empty project succeeds and changes nothing', async () => {
  const { code, err, state } = await all.run([...EVERYTHING, '--destroy'], { state: empty });
  assert.equal(code, 0, err);
  assert.deepEqual(await contents(state), await contents(empty));
});
