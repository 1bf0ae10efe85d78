/** Tests the life of NAME-schedule-changes with the fake gcloud. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { load } from '../../src/config/config-fixture.ts';
import { gcloudArguments } from '../../src/deploy/gcloud/gcloud-arguments.ts';
import { deriveTopology, describeChangeObstacles } from '../../src/config/index.ts';
import { withFakeGcloud } from './deploy-command/without-readers.ts';
import { WITH_APP } from './gcloud-project/failure-points.ts';
import { projects } from './gcloud-project/project.ts';
import { backlogReply } from './google/backlogs.ts';

const HEAD = 'project: demo-project\nregion: europe-west1\n';
const filterOf = (bytes: number): string => `attributes.a = "é${'x'.repeat(bytes - 19)}"`;

test('a run of the script by hand gives the same functions this subscription as the config loader', async (t) => {
  const all = await projects();
  t.after(all.close);
  const functions = Object.entries({
    plain: 'kind: delay',
    pipe: 'kind: pipeline',
    once: 'kind: dedup',
    longest: `kind: delay, filter: '${filterOf(227)}'`,
    longer: `kind: delay, filter: '${filterOf(228)}'`,
    keyed: 'kind: delay, select: { scheduleKey: attribute:cart }',
    timed: 'kind: delay, select: { deliverAt: body:/at }',
    bursts: 'kind: delay, debounce: { key: attribute:user, wait: 1m, maxWait: 5m }',
    stateless: 'kind: delay, env: { DELAY_LEDGER: "off" }',
  }).map(([name, keys]) => `  ${name}: { from: ${name}, to: ${name}-out, ${keys} }\n`);
  for (const [desk, counts] of [
    [true, [4, 2]],
    [false, [0, 6]],
  ] as const) {
    const config = load(`${HEAD}alerts: false\ndesk: ${desk}\nfunctions:\n${functions.join('')}`);
    const { code, out, err } = await all.run([...gcloudArguments(config, all.packages), '--dry-run']);
    assert.equal(code, 0, err);
    const names = deriveTopology(config).changeSubscriptions.map(({ name }) => name);
    const obstacles = describeChangeObstacles(config).map((text) => text.split(',')[0]);
    assert.deepEqual([names.length, obstacles.length], counts);
    assert.deepEqual(out.match(/(?<=subscriptions create )\S+-schedule-changes/g) ?? [], names);
    assert.deepEqual(out.match(/(?<=^# )While [^,]+/gm), obstacles);
  }
});

test("the script changes nothing if another program has that subscription's name", async (t) => {
  const all = await projects();
  t.after(all.close);
  const state = await all.project([...WITH_APP, 'api pubsub']);
  writeFileSync(join(state, 'pubsub subscriptions remind-schedule-changes'), '--topic=reminders\n');
  for (const flags of [[], ['--destroy']]) {
    const args = ['--enable-services', '--function=remind:delay:reminders:due', ...flags];
    const { err, changes } = await all.run(args, { state });
    assert.match(err, /subscription remind-schedule-changes serves another program/);
    assert.deepEqual(
      changes.filter((change) => !change.startsWith('services enable')),
      [],
    );
  }
});

test("deploy keeps that subscription in step with its function's", async (t) => {
  const [project, list, state] = await withFakeGcloud(t, (call) => backlogReply(call, {}));
  const fileOf = (keys: string, desk = true): string =>
    `${HEAD}alerts: { channels: [] }\ndesk: ${desk}\nfunctions: { remind: { kind: delay, to: due, ${keys} } }\n`;
  /** `steps` are the creations and deletions of the two subscriptions, and the deployments of Desk's worker. */
  const deploy = async (config: string, retire: readonly string[] = []) => {
    writeFileSync(`${state} changes`, '');
    const { code, output } = await project.deploy(config, { with: 'gcloud', yes: true, retire });
    assert.equal(code, 0, output);
    const pattern = /(?<=subscriptions )(create|delete) remind-(push|schedule-changes)|deploy desk-worker/g;
    return { output, steps: readFileSync(`${state} changes`, 'utf8').match(pattern) };
  };
  const read = (): string =>
    readFileSync(join(state, 'pubsub subscriptions remind-schedule-changes'), 'utf8');
  const creation = ['create remind-push', 'deploy desk-worker', 'create remind-schedule-changes'];
  const edited = "from: visits, filter: 'attributes:a'";

  await t.test("it is created after the function's subscription and the worker, with an alert", async () => {
    assert.deepEqual((await deploy(fileOf('from: carts'))).steps, creation);
    assert.match(read(), /^--push-endpoint=https:\/\/desk-worker\.example\/remind$/m);
    assert.match(list(), /^alert .*backlog of subscription remind-schedule-changes$/m);
  });

  await t.test("an edit deletes it before the function's subscription", async () => {
    const { output, steps } = await deploy(fileOf(edited), ['remind']);
    assert.match(output, /replace subscription remind-schedule-changes/);
    assert.deepEqual(steps, ['delete remind-schedule-changes', 'delete remind-push', ...creation]);
    assert.match(read(), /^--topic=visits\n--message-filter=attributes:scheduleKey AND \(attributes:a\)$/m);
  });

  await t.test('desk: false deletes it with its alert, and the plan names the consequence', async () => {
    const { output } = await deploy(fileOf(edited, false));
    assert.match(output, /delete {2}subscription remind-schedule-changes[^]*While remind is down/);
    assert.doesNotMatch(list(), /schedule-changes/);
  });
});
