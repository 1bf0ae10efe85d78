/** Tests that `--retire` and `--destroy` stop at stored work. Both tools make the same calls for that. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { scanDelayedTopics } from 'pubsub-guarantees/src/cli/deploy-tasks.ts';
import { hashOf } from 'pubsub-guarantees/src/core/hash.ts';
import { dueIndexKey } from 'pubsub-guarantees/src/core/shards.ts';
import { toSortableTime } from 'pubsub-guarantees/src/order/firestore/times.ts';
import { GoogleProject } from '../../../src/deploy/google/google-project.ts';
import { compareLayouts, type DeploymentLayout } from '../../../src/deploy/losses.ts';
import { findStrandedTasks } from '../../../src/deploy/stranded-tasks.ts';
import { findWaitingWork } from '../../../src/deploy/waiting-work.ts';
import { load } from '../../../src/config/config-fixture.ts';
import { NO_DOCUMENTS } from '../../../../tests/src/desk/discovery.ts';
import { failure } from '../google/call.ts';
import { assertCallsDescribed } from '../google/described-calls.ts';
import { googleApis } from '../google/server.ts';
import { taskTo } from './delay-task.ts';
import { withFakeGcloud } from './without-desk.ts';

const DATABASE = 'firestore/projects/demo-project/databases/pubsub-guarantees';
const QUEUES = 'cloudtasks/projects/demo-project/locations/europe-west1/queues';
const ORDER = 'pubsub-guarantees-order';

const streamOf = (consumer: string): string =>
  `${DATABASE}/documents/${ORDER}/${hashOf(consumer)}/${ORDER}-streams/one`;
const timeIn = (shard: string) => ({ stringValue: toSortableTime(shard, 1) });
const holding = (count: number, fields: object) => ({
  fields: { held: { integerValue: String(count) }, ...fields },
});
const SCHEDULE = `${DATABASE}/documents/pubsub-guarantees-schedules/one`;
const scheduleOf = (consumer: string) => ({
  fields: { sweep: { stringValue: dueIndexKey('one', consumer, 1, 16) } },
});

test('a removal is checked for tasks if the republisher stays', async (t) => {
  let isDenied = false;
  const apis = await googleApis(() => (isDenied ? failure(403, 'PERMISSION_DENIED', 'Denied.') : undefined));
  t.after(async () => apis.close());
  const { origin } = new URL(apis.environment['GOOGLE_PUBSUB_CUSTOM_ENDPOINT']!);
  const google = new GoogleProject('demo-project', {
    getToken: async () => 'made-up-token',
    customEndpoint: (api, version) => `${origin}/${api}/${version}/`,
  });
  const location = { project: 'demo-project', region: 'europe-west1' };
  const config = {
    ...load('republisher: { queues: 2 }\nfunctions: { kept: { kind: delay, from: raw, to: shared } }'),
    ...location,
  };
  const after = {
    ...location,
    database: 'd',
    prefix: 'p',
    republisher: 'Cloud Run',
    functions: {},
    subscribers: {},
  };
  const before = {
    ...after,
    functions: {
      once: { kind: 'dedup', from: 'raw', to: 'clean' },
      renamed: { kind: 'delay', from: 'raw', to: 'shared' },
      later: { kind: 'delay', from: 'raw', to: 'due' },
      all: { kind: 'pipeline', from: 'events', to: 'clean' },
      throttled: { kind: 'fifo', from: 'raw', to: 'clean', returns: true },
    },
    subscribers: { audit: { topic: 'raw' }, billing: { topic: 'raw', later: true } },
  } as DeploymentLayout;
  const find = async (...names: string[]) =>
    (await findStrandedTasks(google, config, compareLayouts(before, after), names, scanDelayedTopics)).map(
      ({ option, name, problem }) => `--${option} ${name}: ${problem}`,
    );
  const stranded = (name: string): string => `--accept ${name}: "${name}" still has delayed messages.`;

  await t.test('a consumer without delays, or whose topic stays allowed, causes no read', async () => {
    assert.deepEqual([await find(), await find('once', 'audit', 'renamed')], [[], []]);
    assert.equal(apis.calls.length, 0);
  });

  await t.test("another topic's task, a schedule's task and a foreign task pass", async () => {
    apis.resources.set(`${QUEUES}/delay/tasks/other`, taskTo('shared'));
    apis.resources.set(
      `${QUEUES}/delay/tasks/schedule`,
      taskTo('due', { entry: { id: 'e', generation: 'g' } }),
    );
    apis.resources.set(`${QUEUES}/delay/tasks/foreign`, {});
    assert.deepEqual(await find('later', 'all', 'throttled', 'billing'), []);
  });

  await t.test('each retired consumer with a task is named', async () => {
    apis.resources.set(`${QUEUES}/delay/tasks/due`, taskTo('due'));
    for (const id of ['events', 'throttled-return', 'billing-return'])
      apis.resources.set(`${QUEUES}/delay2/tasks/${id}`, taskTo(id));
    const names = ['later', 'all', 'throttled', 'billing'];
    assert.deepEqual(await find(...names), names.map(stranded));
  });

  await t.test('the search ends at the first stranded task', async () => {
    const callCount = apis.calls.length;
    assert.deepEqual(await find('later'), [stranded('later')]);
    assert.equal(apis.calls.length, callCount + 1);
  });

  await t.test('Google describes the calls', { skip: NO_DOCUMENTS }, () => assertCallsDescribed(apis.calls));

  await t.test('a denied read does not count as empty', async () => {
    isDenied = true;
    assert.match(
      (await find('later')).join(),
      /^--accept later: .* may still have delayed messages, .*Denied\./,
    );
  });
});

test('a removal is checked for stored work', async (t) => {
  let isDenied = false;
  const apis = await googleApis(() => (isDenied ? failure(403, 'PERMISSION_DENIED', 'Denied.') : undefined));
  t.after(async () => apis.close());
  const { origin } = new URL(apis.environment['GOOGLE_PUBSUB_CUSTOM_ENDPOINT']!);
  const google = new GoogleProject('demo-project', {
    getToken: async () => 'made-up-token',
    customEndpoint: (api, version) => `${origin}/${api}/${version}/`,
  });
  const config = {
    ...load('republisher: { queues: 2 }\nsubscribers: { kept: { topic: orders, later: true } }'),
    project: 'demo-project',
    region: 'europe-west1',
    deployment: 'shop',
  };
  const find = async (...names: string[]) => {
    const losses = names.map((name) => ({ name, problem: '', remedy: '' }));
    return (await findWaitingWork(google, config, losses)).map(({ name, problem }) => `${name}: ${problem}`);
  };
  apis.resources.set(DATABASE, {});

  await t.test('a consumer that stays, a topic and Desk cause no read', async () => {
    assert.deepEqual(await find('kept', 'topics/orders', 'desk'), []);
    assert.equal(apis.calls.length, 0);
  });

  await t.test("another consumer's work and a stream without a message pass", async () => {
    apis.resources.set(streamOf('kept'), holding(1, { waitingSince: timeIn('00 ') }));
    apis.resources.set(streamOf('old'), holding(0, { readyAt: timeIn('00 ') }));
    apis.resources.set(SCHEDULE, scheduleOf('kept'));
    assert.deepEqual(await find('old', 'republisher'), []);
  });

  await t.test('a waiting, due or blocked stream is found', async () => {
    const blocked = { mapValue: { fields: { at: timeIn('') } } };
    for (const fields of [{ waitingSince: timeIn('00 ') }, { readyAt: timeIn('99 ') }, { blocked }]) {
      apis.resources.set(streamOf('old'), holding(1, fields));
      assert.deepEqual(await find('old'), ['old: "old" still has held messages.']);
    }
  });

  await t.test('a task in an added queue is found', async () => {
    apis.resources.set(`${QUEUES}/delay2-shop/tasks/one`, {});
    assert.match(
      (await find('republisher')).join(),
      /^queues\/delay2-shop: .* still has delayed messages\.$/,
    );
  });

  await t.test('Google describes the calls', { skip: NO_DOCUMENTS }, () => assertCallsDescribed(apis.calls));

  await t.test('a failed read does not count as empty', async () => {
    isDenied = true;
    assert.match((await find('old')).join(), /may still have held messages, which cannot be read\. Denied\./);
  });
});

test('deploy stops at stored work until it is accepted', async (t) => {
  const [project, list, , apis] = await withFakeGcloud(t);
  const fileWith = (functions: string): string => `project: demo-project
region: europe-west1
alerts: false
functions: { once: { kind: dedup, from: raw, to: clean }${functions} }
subscriptions: { invoices: { topic: clean } }
`;
  const deploy = async (expectedCode: number, options: object, functions = ''): Promise<string> => {
    const { code, output } = await project.deploy(fileWith(functions), {
      with: 'gcloud',
      yes: true,
      ...options,
    });
    assert.equal(code, expectedCode, output);
    return output;
  };
  const later = ', later: { kind: delay, from: reminders, to: clean }';
  await deploy(0, {}, `${later}, nudges: { kind: delay, from: reminders, to: raw }`);

  await t.test("--retire stops at the function's task although the republisher stays", async () => {
    apis.resources.set(`${QUEUES}/delay/tasks/one`, taskTo('raw'));
    const before = list();
    assert.match(
      await deploy(1, { retire: ['nudges'] }, later),
      /"nudges" still has delayed messages.*--retire nudges --accept nudges$/ms,
    );
    assert.equal(list(), before);
    await deploy(0, { retire: ['nudges'], accept: ['nudges'] }, later);
    assert.doesNotMatch(list(), /^functions nudges$/m);
  });

  await t.test('--retire stops at a schedule and a task', async () => {
    apis.resources.set(SCHEDULE, scheduleOf('later')).set(`${QUEUES}/delay/tasks/one`, {});
    const retire = ['later', 'republisher'];
    const before = list();
    const output = await deploy(1, { retire });
    assert.match(output, /delay still has delayed messages.*"later" still has pending schedules/s);
    assert.match(output, /--accept queues\/delay --accept later$/m);
    assert.equal(list(), before);
    await deploy(0, { retire, accept: ['queues/delay', 'later'] });
    assert.doesNotMatch(list(), /^functions later$/m);
  });

  await t.test('--destroy stops at a database that another deployment uses', async () => {
    const destroy = { destroy: true, input: 'demo-project\n' };
    apis.resources.set(`${DATABASE}/documents/website-deployment/description`, { fields: {} });
    assert.match(await deploy(0, { ...destroy, dryRun: true }), /database pubsub-guarantees: every document/);
    const description = { fields: { json: { stringValue: '{}' } } };
    apis.resources.set(`${DATABASE}/documents/billing-deployment/description`, description);
    const before = list();
    assert.match(
      await deploy(1, destroy),
      /nothing was removed.*prefix "billing".*--accept stores\/firestore/s,
    );
    assert.equal(list(), before);
    await deploy(0, { ...destroy, accept: ['stores/firestore'] });
    assert.doesNotMatch(list(), /^database /m);
    if (!NO_DOCUMENTS) assertCallsDescribed(apis.calls.filter(({ api }) => api === 'firestore'));
  });
});
