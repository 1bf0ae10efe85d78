/** `pubsub-guarantees deploy --with gcloud`, against the fake gcloud and, with TEST_DEPLOY=full, the real one on loopback. */
import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { test, type TestContext } from 'node:test';
import { fullOnly, type UserProject, userProject, WITH_DOCTOR } from './deploy-command/user-project.ts';
import { WITH_APP } from './gcloud-project/kinds.ts';
import { projects, STAND_IN } from './gcloud-project/project.ts';
import { googleApis, needsGcloud } from './gcloud-project/server.ts';
import { sha256sum } from './stand-in/sha256sum.ts';

const PLACE = 'project: demo-project\nregion: europe-west1\nalerts: false\n';
const DEPLOYED = `${PLACE}functions:
  ledger: { kind: fifo, from: orders, to: ordered }
  mover: { kind: dedup, from: orders, to: unique }
`;
const UNSAFE = `${PLACE}functions:
  mover: { kind: dedup, from: sales, to: unique }
`;
const YES = { with: 'gcloud', yes: true } as const;

/** `list` returns the names of the project's resources. */
async function deployChangeAndRetire(project: UserProject, list: () => string): Promise<void> {
  const first = await project.deploy(DEPLOYED, YES, WITH_DOCTOR);
  assert.equal(first.code, 0, first.output);
  assert.match(first.output, /create {2}function ledger \(fifo\).*doctor: demo-project.*PUBSUB_GUARANTEES=/s);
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
}

async function withFakeGcloud(t: TestContext): Promise<readonly [UserProject, () => string]> {
  const all = await projects();
  const state = await all.project(WITH_APP);
  const project = await userProject(
    {
      BASH_ENV: STAND_IN,
      STATE: state,
      CHANGED: `${state} changes`,
      CALLED: `${state} calls`,
      CLOUDSDK_AUTH_ACCESS_TOKEN: 'made-up-token',
    },
    // Bash defines the fake as a function before it runs this script.
    { ...sha256sum(), gcloud: '#!/usr/bin/env bash\ngcloud "$@"\n' },
  );
  t.after(async () => Promise.all([project.close(), all.close()]));
  return [project, () => readdirSync(state).join('\n')];
}

test('a deployment stops at unsafe changes until they are retired', async (t) => {
  await deployChangeAndRetire(...(await withFakeGcloud(t)));
});

test('a function gains a policy, and loses its return topic only with --retire', fullOnly, async (t) => {
  const [project, list] = await withFakeGcloud(t);
  const config = (policy: string) =>
    `${PLACE}functions:\n  later: { kind: delay, from: orders, to: due${policy} }\n`;
  for (const policy of ['', ', select: { scheduleKey: [body:/a, body:/b] }']) {
    const { code, output } = await project.deploy(config(policy), YES);
    assert.equal(code, 0, output);
  }
  assert.match(list(), /subscriptions.later-return$/m);
  const stopped = await project.deploy(config(''), YES);
  assert.equal(stopped.code, 1, stopped.output);
  assert.match(stopped.output, /"later" loses its last policy/);
  assert.equal((await project.deploy(config(''), { ...YES, retire: ['later'] })).code, 0);
});

test('kind, target, republisher, region, database and prefix are compared too', fullOnly, async (t) => {
  const [project, list] = await withFakeGcloud(t);
  const config = `${PLACE.replace('alerts: false\n', '')}functions:\n  later: { kind: delay, from: orders, to: due }\n`;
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
  for (const [changed, explanation] of [
    [config.replace('delay', 'dedup'), /republisher .* is removed.*changes its kind from delay to dedup/s],
    [config.replace('due', 'other'), /changes its target from "due" to "other"/],
    [config.replace('later', 'sooner'), /"later" is removed or renamed/],
    [config.replace('europe-west1', 'us-east1'), /The region changes/],
    [`${config}republisher: { service: other }`, /moves to App Engine service other/],
    [`${config}database: { name: other, prefix: other }`, /The database changes.*The prefix changes/s],
    [`${config}topics: { sales: { existing: true } }`, /:5: the topic "sales" does not exist/],
  ] as const) {
    const { code, output } = await project.deploy(changed, YES);
    assert.equal(code, 1, output);
    assert.match(output, explanation);
  }
});

test('the real gcloud behaves like the fake', { skip: fullOnly.skip || needsGcloud.skip }, async (t) => {
  const apis = await googleApis();
  const project = await userProject(apis.environment);
  t.after(async () => Promise.all([project.close(), apis.close()]));
  await deployChangeAndRetire(project, () => [...apis.resources.keys()].join('\n'));
  assert.deepEqual(apis.strays, []);
});
