/** Tests that `deploy --with gcloud` removes the grants, filters and resources that it created, and no others. */
import assert from 'node:assert/strict';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { WITH_APIS } from './gcloud-project/failure-points.ts';
import { withFakeGcloud } from './deploy-command/without-desk.ts';

const HEAD = 'project: demo-project\nregion: europe-west1\nalerts: false\n';
const DESTROY = { destroy: true, input: 'demo-project\n' } as const;
const emailOf = (id: string): string => `${id}@their-project.iam.gserviceaccount.com`;

function fileWith(ids: readonly string[]): string {
  const list = `[${ids.map(emailOf).join(', ')}]`;
  return `${HEAD}functions: { ledger: { kind: fifo, from: raw, to: clean } }
topics: { raw: { outbox: true, publishers: ${list} } }
subscriptions: { invoices: { topic: clean, readers: ${list} } }`;
}

async function open(t: TestContext) {
  const [project, list, state] = await withFakeGcloud(t);
  const add = (name: string, text = ''): void => writeFileSync(join(state, name), `${text}\n`);
  for (const name of WITH_APIS) add(name, '0');
  const deploy = async (
    expectedCode: number,
    config: string,
    options: Parameters<typeof project.deploy>[1] = {},
    variables: NodeJS.ProcessEnv = {},
  ): Promise<string> => {
    const { code, output } = await project.deploy(
      config,
      { with: 'gcloud', yes: true, ...options },
      variables,
    );
    assert.equal(code, expectedCode, output);
    // A pipeline keeps no file.
    for (const name of ['.pubsub-guarantees', 'pubsub-guarantees.gcloud.json'])
      rmSync(join(project.folder, name), { recursive: true, force: true });
    return output;
  };
  const rolesOf = (id: string): readonly string[] =>
    (list().match(new RegExp(`(?<=roles\\|)\\S+(?= serviceAccount:${id}@)`, 'g')) ?? []).toSorted();
  return { add, deploy, list, rolesOf, state };
}

const ALL_ROLES = ['datastore.user', 'pubsub.publisher', 'pubsub.subscriber'];
const grantFile = (target: string, role: string, id: string, suffix = ''): string =>
  `grant ${target} roles|${role} serviceAccount:${emailOf(id)} ${suffix}`;

test('a removed account loses the roles that deploy granted', async (t) => {
  const { add, deploy, rolesOf } = await open(t);
  // The run fails after its other grants.
  await deploy(
    1,
    fileWith(['shop', 'contractor']),
    {},
    {
      ASKED: 'projects add-iam-policy-binding demo-project --member=serviceAccount:shop@',
      REFUSAL: 'INVALID_ARGUMENT',
    },
  );
  assert.deepEqual(rolesOf('contractor'), ALL_ROLES);
  add(grantFile('pubsub topics on raw', 'pubsub.publisher', 'manual'));
  add(grantFile('projects on demo-project', 'datastore.user', 'manual', 'None'), 'None');

  await t.test('a failed revocation fails the run, and does not stop the other revocations', async () => {
    const faults = { ASKED: 'pubsub topics remove-iam-policy-binding', REFUSAL: 'PERMISSION_DENIED' };
    const output = await deploy(1, fileWith(['shop']), {}, faults);
    assert.match(output, /revoke +roles\/datastore.user on the database pubsub-guarantees from contractor@/);
    assert.match(output, /Cannot revoke roles\/pubsub.publisher on raw from contractor@/);
    assert.deepEqual(rolesOf('contractor'), ['pubsub.publisher']);
  });

  await t.test(
    "the next run finishes, and keeps the listed account's roles and the team's own grants",
    async () => {
      await deploy(0, fileWith(['shop']));
      assert.deepEqual(['contractor', 'shop', 'manual'].map(rolesOf), [[], ALL_ROLES, ALL_ROLES.slice(0, 2)]);
      assert.doesNotMatch(await deploy(0, fileWith(['shop']), { dryRun: true }), /revoke/);
    },
  );

  await t.test(
    '--destroy revokes the database role of an account that the file no longer lists',
    async () => {
      await deploy(0, fileWith([]), DESTROY);
      assert.ok(!rolesOf('shop').includes('datastore.user'));
    },
  );
});

test("without a record, the plan revokes a removed account's database role and names its other roles", async (t) => {
  const { add, deploy } = await open(t);
  add('pubsub topics raw');
  add('pubsub topics ledger-dead-letters');
  add('pubsub subscriptions ledger-push', '--topic=raw');
  for (const id of ['shop', 'contractor']) add(grantFile('pubsub topics on raw', 'pubsub.publisher', id));
  const title = 'title=guarantees-writers-database';
  for (const [id, database] of [
    ['contractor', 'pubsub-guarantees'],
    ['other', 'billing'],
  ] as const)
    add(
      grantFile('projects on demo-project', 'datastore.user', id, title),
      `${title},expression=resource.name == "projects/demo-project/databases/${database}"`,
    );
  const output = await deploy(0, fileWith(['shop']), { dryRun: true });
  assert.deepEqual(output.match(/^ {2}(revoke|keep) [^@]*/gm), [
    '  revoke  roles/datastore.user on the database pubsub-guarantees from contractor',
    '  keep    roles/pubsub.publisher on raw for contractor',
  ]);
});

test('--destroy keeps the topics and the database that existed before the deployment', async (t) => {
  const { add, deploy, list } = await open(t);
  for (const topic of ['raw', 'ledger-dead-letters']) {
    add(`pubsub topics ${topic}`);
    add(`pubsub subscriptions reads-${topic}`, `--topic=${topic}`);
  }
  add('database pubsub-guarantees', '--location=europe-west1');
  await deploy(0, fileWith([]));
  assert.match(list(), /^pubsub topics clean$/m);
  const output = await deploy(0, fileWith([]), DESTROY);
  assert.match(
    output,
    /Kept:.*the topic raw, .*gcloud pubsub topics delete raw .*the database pubsub-guarantees/s,
  );
  assert.deepEqual(list().match(/^(pubsub topics|database) .*/gm), [
    'database pubsub-guarantees',
    'pubsub topics ledger-dead-letters',
    'pubsub topics raw',
  ]);
});

test('a republisher on the default service stays there, and the error names the key that keeps it', async (t) => {
  const { deploy } = await open(t);
  const config = `${HEAD}functions: { later: { kind: delay, from: raw, to: due } }\nsubscriptions: { mailer: { topic: due } }\n`;
  await deploy(0, `${config}republisher: { service: default }`);
  const output = await deploy(1, config);
  assert.match(output, /Add `service: default` under `republisher`/);
  assert.doesNotMatch(output, /--retire|--accept/);
});

test('a removed filter needs --retire, which replaces the subscription', async (t) => {
  const { deploy, state } = await open(t);
  const config = (options: string): string =>
    `${HEAD}functions: { once: { kind: dedup, from: raw, to: clean, ${options} } }\nsubscriptions: { invoices: { topic: clean } }`;
  await deploy(0, config('filter: "attributes:refund"'));
  assert.match(
    await deploy(1, config('')),
    /changes its filter from `attributes:refund` to none.*--retire once/s,
  );
  await deploy(0, config(''), { retire: ['once'] });
  assert.doesNotMatch(readFileSync(join(state, 'pubsub subscriptions once-push'), 'utf8'), /refund/);
});
