/**
 * Tests `pubsub-guarantees deploy --with gcloud` against a fake gcloud. deploy-gcloud-lifecycle.check.ts uses the real
 * gcloud.
 */
import assert from 'node:assert/strict';
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { fullOnly } from 'pubsub-guarantees/src/fixtures/depth.ts';
import { WITH_APP } from './gcloud-project/failure-points.ts';
import { addVersion } from './gcloud-project/project.ts';
import { withFakeGcloud } from './deploy-command/without-readers.ts';

const PLACE = 'project: demo-project\nregion: europe-west1\nalerts: false\n';
const DEPLOYED = `${PLACE}functions:
  ledger: { kind: fifo, from: orders, to: ordered }
  mover: { kind: dedup, from: orders, to: unique }
`;
const UNSAFE = `${PLACE}functions:
  mover: { kind: dedup, from: sales, to: unique }
`;
const YES = { with: 'gcloud', yes: true } as const;
const DRY_RUN = { with: 'gcloud', dryRun: true } as const;
const DESTROY = { with: 'gcloud', destroy: true, input: 'demo-project\n' } as const;

test('deploy stops at a removed function or changed source unless --retire names the function', async (t) => {
  const [project, list] = await withFakeGcloud(t);
  const first = await project.deploy(DEPLOYED, YES);
  assert.equal(first.code, 0, first.output);
  assert.match(first.output, /create {2}function ledger \(fifo\).*doctor: demo-project.*PUBSUB_GUARANTEES=/s);
  assert.match(first.output, /desk doctor --config pubsub-guarantees\.yaml/);
  const deployed = list();
  assert.match(deployed, /ledger-push/);

  const stopped = await project.deploy(UNSAFE, YES);
  assert.equal(stopped.code, 1, stopped.output);
  assert.match(stopped.output, /Function "ledger" is removed or renamed/);
  assert.match(stopped.output, /Function "mover" changes its source from "orders" to "sales"/);
  assert.equal(list(), deployed);

  const retired = await project.deploy(UNSAFE, { ...YES, retire: ['ledger', 'mover'] });
  assert.equal(retired.code, 0, retired.output);
  assert.doesNotMatch(list(), /(subscriptions.ledger-push|functions.ledger|jobs?.ledger-sweep)$/m);
  assert.match(list(), /subscriptions.ledger-dead-letters$/m);
});

test(
  "deploy requires --retire to change a function's filter, and then replaces its subscription",
  fullOnly,
  async (t) => {
    const [project] = await withFakeGcloud(t);
    const config = (region: string) =>
      `${PLACE}functions:\n  unique: { kind: dedup, from: orders, to: clean, filter: 'attributes.region = "${region}"' }\n`;
    const first = await project.deploy(config('eu'), YES);
    assert.equal(first.code, 0, first.output);
    const stopped = await project.deploy(config('us'), YES);
    assert.equal(stopped.code, 1, stopped.output);
    assert.match(
      stopped.output,
      /"unique" changes its filter from `attributes.region = "eu"` to .*backlog lost/,
    );
    const retired = await project.deploy(config('us'), { ...YES, retire: ['unique'] });
    assert.equal(retired.code, 0, retired.output);
    assert.match(retired.output, /replace subscription unique-push/);
    const unchanged = await project.deploy(config('us'), DRY_RUN);
    assert.equal(unchanged.code, 0, unchanged.output);
    assert.doesNotMatch(unchanged.output, /replace subscription/);
  },
);

test('deploy requires --retire to add orderingKeys, and never removes the ordering', fullOnly, async (t) => {
  const [project] = await withFakeGcloud(t);
  const plain = `${PLACE}functions:\n  unique: { kind: dedup, from: orders, to: clean }\n`;
  const ordered = plain.replace(' }', ', orderingKeys: true }');
  assert.equal((await project.deploy(plain, YES)).code, 0);
  assert.match((await project.deploy(ordered, YES)).output, /"unique" gains `orderingKeys`.*backlog lost/);
  const retired = await project.deploy(ordered, { ...YES, retire: ['unique'] });
  assert.equal(retired.code, 0, retired.output);
  assert.match(retired.output, /replace subscription unique-push/);
  for (const config of [ordered, plain]) {
    const { code, output } = await project.deploy(config, YES);
    assert.equal(code, 0, output);
    assert.doesNotMatch(output, /replace subscription/);
  }
});

test("deploy requires --retire to remove a function's last policy, such as select", fullOnly, async (t) => {
  const [project, list] = await withFakeGcloud(t);
  const config = (policy: string) =>
    `${PLACE}functions:\n  later: { kind: delay, from: orders, to: due${policy} }\n`;
  for (const policy of ['', ', select: { scheduleKey: [body:/a, body:/b] }']) {
    const { code, output } = await project.deploy(config(policy), {
      ...YES,
      accept: policy ? ['later'] : [],
    });
    assert.equal(code, 0, output);
  }
  assert.match(list(), /subscriptions.later-return$/m);
  const stopped = await project.deploy(config(''), YES);
  assert.equal(stopped.code, 1, stopped.output);
  assert.match(stopped.output, /"later" loses its last policy/);
  assert.equal((await project.deploy(config(''), { ...YES, retire: ['later'], accept: ['later'] })).code, 0);
});

test(
  "deploy stops if a function's kind or target, the republisher, the region or the database changes",
  fullOnly,
  async (t) => {
    const [project, list] = await withFakeGcloud(t);
    const config = `${PLACE.replace('false', '{ channels: [] }')}functions:\n  later: { kind: delay, from: orders, to: due }\n`;
    const empty = list();
    const offline = await project.deploy(
      config,
      { with: 'gcloud', dryRun: true },
      { CLOUDSDK_AUTH_ACCESS_TOKEN: '' },
    );
    assert.match(offline.output, /Plan for an EMPTY project/);
    assert.equal((await project.deploy(config, { with: 'gcloud', dryRun: true })).code, 0);
    assert.equal(list(), empty);
    const first = await project.deploy(config, YES);
    assert.equal(first.code, 0, first.output);
    assert.match(
      (await project.deploy(config, { with: 'gcloud', dryRun: true })).output,
      /update {2}function later/,
    );
    const withoutLedger = config.replace('kind: delay', 'kind: delay, env: { DELAY_LEDGER: "off" }');
    assert.match(
      (await project.deploy(withoutLedger, { with: 'gcloud', dryRun: true })).output,
      /`env.DELAY_LEDGER` of "later" is changed.*--accept later/s,
    );
    for (const [changed, explanation] of [
      [config.replace('delay', 'dedup'), /republisher .* is removed.*changes its kind from delay to dedup/s],
      [config.replace('due', 'other'), /changes its target from "due" to "other"/],
      [config.replace('later', 'sooner'), /"later" is removed or renamed/],
      [config.replace('europe-west1', 'us-east1'), /The region changes/],
      [`${config}republisher: { service: other }`, /moves to App Engine service other/],
      [`${config}database: { name: other, prefix: other }`, /The database changes.*The prefix changes/s],
      [`${config}topics: { due: { existing: true } }`, /:6: the topic "due" does not exist/],
    ] as const) {
      const { code, output } = await project.deploy(changed, YES);
      assert.equal(code, 1, output);
      assert.match(output, explanation);
    }
  },
);

test(
  '--accept unmounts the secret of a function that leaves Postgres, without deleting it',
  fullOnly,
  async (t) => {
    const [project, , state] = await withFakeGcloud(t);
    const config = `${PLACE}stores: { postgres: { secret: database-url, migrate: false } }
functions:
  mover: { kind: dedup, from: orders, to: unique, store: postgres }
`;
    writeFileSync(join(state, 'secret database-url'), '');
    const first = await project.deploy(config, YES);
    assert.equal(first.code, 0, first.output);

    const moved = await project.deploy(config.replace(', store: postgres', ''), {
      ...YES,
      accept: ['mover'],
    });
    assert.equal(moved.code, 0, moved.output);
    const changes = readFileSync(`${state} changes`, 'utf8');
    assert.deepEqual(changes.match(/functions (deploy|delete) mover|POSTGRES_URL|--clear-secrets/g), [
      'functions deploy mover',
      'POSTGRES_URL',
      'functions deploy mover',
      '--clear-secrets',
    ]);

    rmSync(join(state, 'secret database-url'));
    assert.match(
      (await project.deploy(config, { ...YES, accept: ['mover'] })).output,
      /The secret database-url does not exist/,
    );
  },
);

test('only the functions that use a store, and Desk, are connected to its network', async (t) => {
  const [project] = await withFakeGcloud(t);
  const config = `${PLACE}desk: true
stores: { redis: { secret: redis-url }, network: shop }
functions:
  plain: { kind: dedup, from: orders, to: unique }
  cached: { kind: dedup, from: orders, to: unique, store: redis }
`;
  const { code, output } = await project.deploy(config, DRY_RUN, { CLOUDSDK_AUTH_ACCESS_TOKEN: '' });
  assert.equal(code, 0, output);
  const file = join(project.folder, '.pubsub-guarantees/deploy/pubsub-guarantees/gcloud-commands.txt');
  const connected =
    /(?<=^gcloud functions deploy )\S+(?=.*REDIS_URL=redis-url:latest --network=shop --subnet=shop )/gm;
  assert.deepEqual(readFileSync(file, 'utf8').match(connected), ['cached', 'desk-worker']);
});

test("a dry run prints the config file's warnings", async (t) => {
  const [project] = await withFakeGcloud(t);
  const config = `${PLACE}functions:
  sorting: { kind: fifo, from: edits, to: sorted }
  unique: { kind: dedup, from: sorted, to: current }
`;
  const { output } = await project.deploy(config, DRY_RUN, { CLOUDSDK_AUTH_ACCESS_TOKEN: '' });
  assert.match(output, /warning: Behind sorting, from of unique .*Dry run/s);
});

test('deploy allows a region change before any subscription exists, and rejects a later project change', async (t) => {
  const [project, list, state] = await withFakeGcloud(t);
  const config = `${PLACE}functions:\n  ledger: { kind: fifo, from: orders, to: ordered, maxInstances: 3 }\n`;
  const unavailable = await project.deploy(config.replace('europe-west1', 'europe-west4'), YES);
  assert.match(unavailable.output, /:2: this file needs Cloud Tasks.*europe-west4 does not have/);
  assert.equal(list(), WITH_APP.join('\n'));

  const fault = { ASKED: 'pubsub subscriptions update ledger-push', REFUSAL: 'UNAVAILABLE' };
  assert.equal((await project.deploy(config, YES, fault)).code, 1);
  rmSync(join(state, 'pubsub subscriptions ledger-push'));
  const moved = config.replace('europe-west1', 'us-east1');
  const second = await project.deploy(moved, YES);
  assert.equal(second.code, 0, second.output);
  assert.match(second.output, /delete {2}function ledger in europe-west1/);
  assert.match(
    readFileSync(join(state, 'functions ledger'), 'utf8'),
    /--region=us-east1.*--max-instances=3\n/s,
  );

  rmSync(join(project.folder, '.pubsub-guarantees'), { recursive: true });
  const stopped = await project.deploy(moved.replace('demo-project', 'other-project'), YES);
  assert.equal(stopped.code, 1);
  assert.match(
    stopped.output,
    /:1: The project changes from "demo-project" to "other-project".*delete pubsub-guarantees\.gcloud\.json/s,
  );
});

test('a dry run rejects an App Engine service that runs another program, and warns about the account quota', async (t) => {
  const [project, , state] = await withFakeGcloud(t);
  const config = `${PLACE}functions:\n  later: { kind: delay, from: orders, to: due }\n`;
  await addVersion(state, { service: 'default', id: 'site', variables: [], serves: true });
  const stopped = await project.deploy(`${config}republisher: { service: default }`, DRY_RUN);
  assert.equal(stopped.code, 1);
  assert.match(stopped.output, /:6: the App Engine service "default" runs another program \(version site\)/);

  writeFileSync(join(state, 'api iam'), '0');
  for (let count = 0; count < 95; count++) writeFileSync(join(state, `account own-${count}`), '');
  const { code, output } = await project.deploy(config, DRY_RUN);
  assert.equal(code, 0, output);
  assert.match(output, /Warning: demo-project would have 101 service accounts/);
});

/** The resources in a project, without APIs, Firestore fields and the states of queues. */
const resourcesIn = (list: string): readonly string[] =>
  list.split('\n').filter((name) => !/^(api|indexes|fields|state of) /.test(name));

test('--destroy deletes everything that it lists, including retired parts, and can resume after a failure', async (t) => {
  const [project, list, state] = await withFakeGcloud(t);
  const config = `project: demo-project
region: europe-west1
alerts: { channels: [] }
topics: { orders: { existing: true } }
functions:
  once: { kind: dedup, from: orders, to: unique, env: { STRICT_ATTRIBUTES: harmful } }
`;
  writeFileSync(join(state, 'api pubsub'), '0');
  writeFileSync(join(state, 'pubsub topics orders'), '');
  for (const [text, retire] of [
    [`${config}  later: { kind: delay, from: orders, to: unique }\ndesk: true\n`, []],
    [config, ['later', 'republisher']],
  ] as const) {
    const { code, output } = await project.deploy(text, { ...YES, retire });
    assert.equal(code, 0, output);
  }
  writeFileSync(join(state, 'pubsub subscriptions mine'), '--topic=unique\n');
  const deployed = list();
  const renamed = await project.deploy(config.replace('once', 'other'), DESTROY);
  assert.match(renamed.output, /The file differs from the deployment/);
  assert.deepEqual([renamed.code, list()], [1, deployed]);

  const stopped = await project.deploy(config, DESTROY, {
    ASKED: 'pubsub topics delete',
    REFUSAL: 'UNAVAILABLE',
  });
  assert.equal(stopped.code, 1);
  for (const line of [
    /subscription later-dead-letters: its dead letters/,
    /queue delay: its delayed messages/,
    /database pubsub-guarantees: every document/,
    /topic unique: .*\(mine\)/,
    /function desk-worker/,
    /App Engine service republisher/,
    /Kept:.*the topic orders.*repeat the command/s,
  ]) {
    assert.match(stopped.output, line);
  }
  assert.match(readFileSync(`${state} changes`, 'utf8'), /^tasks queues purge delay /m);

  const finished = await project.deploy(config, DESTROY);
  assert.equal(finished.code, 0, finished.output);
  assert.doesNotMatch(finished.output, / {2}subscription later|function once|database pubsub-guarantees/);
  assert.deepEqual(
    // Ignore grants on individual resources. Google deletes them together with the resource, but the fake gcloud does
    // not.
    resourcesIn(list()).filter((name) => !/^grant (?!projects)|@appspot/.test(name)),
    [
      'app',
      'pubsub subscriptions mine',
      'pubsub topics orders',
      'role republisher_tasks',
      'tasks queues delay',
    ],
  );
  assert.ok(!existsSync(join(project.folder, 'pubsub-guarantees.gcloud.json')));
  assert.match((await project.deploy(config, DESTROY)).output, /Nothing was found to remove/);
});

test("--destroy neither pauses nor purges a team's queue named wake", async (t) => {
  const [project, list, state] = await withFakeGcloud(t);
  const config = `${PLACE}functions:\n  ledger: { kind: fifo, from: orders, to: ordered }\n`;
  assert.equal((await project.deploy(config, YES)).code, 0);
  writeFileSync(join(state, 'tasks queues wake'), '--max-doublings=16\n');
  const { code, output } = await project.deploy(config, DESTROY);
  assert.equal(code, 0, output);
  assert.match(output, /Kept:.*the queue wake, unchanged/s);
  assert.doesNotMatch(list(), /^functions ledger$/m);
  assert.doesNotMatch(readFileSync(`${state} changes`, 'utf8'), /tasks queues (pause|purge|delete) wake/);
});

test('--destroy keeps a custom database and a shared service, and rejects Terraform-managed resources', async (t) => {
  const [project, list, state] = await withFakeGcloud(t);
  const config = `${PLACE}database: { name: shop }\nfunctions:\n  later: { kind: delay, from: orders, to: due }\n`;
  assert.equal((await project.deploy(config, YES)).code, 0);
  await addVersion(state, { service: 'republisher', id: 'site', variables: [] });
  const deployed = list();
  const ANSWER = JSON.stringify([
    { name: 'later-push', topic: 'orders', labels: { 'goog-terraform-provisioned': 'true' } },
  ]);
  const managed = await project.deploy(config, DESTROY, { ASKED: 'pubsub subscriptions list', ANSWER });
  assert.match(managed.output, /Terraform manages the subscription "later-push"/);
  assert.deepEqual([managed.code, list()], [1, deployed]);

  const { code, output } = await project.deploy(config, DESTROY);
  assert.equal(code, 0, output);
  assert.match(output, /Kept:.*the database shop.*the App Engine service republisher, because/s);
  assert.match(list(), /^app version republisher site$.*^database shop$/ms);
});

test('deploy warns and suggests the local file if it cannot store the description', fullOnly, async (t) => {
  const [project] = await withFakeGcloud(t);
  // Only the fake gcloud has this database, so the REST call fails.
  const { code, output } = await project.deploy(`${UNSAFE}database: { name: unlisted, backups: false }`, YES);
  assert.equal(code, 0, output);
  assert.match(output, /Warning: the description was not stored.*doctor --config \S+guarantees\.json/s);
});
