/** Tests the database's backup schedule against the fake Google APIs. `deploy` makes the same calls with both tools. */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { NO_DOCUMENTS } from '../../../../tests/src/desk/discovery.ts';
import { applyBackups, planBackups } from '../../../src/deploy/backups.ts';
import { GoogleProject } from '../../../src/deploy/google/google-project.ts';
import { withDefaults } from '../../../src/config/config.ts';
import { WITH_APIS } from '../gcloud-project/failure-points.ts';
import { contents, projects } from '../gcloud-project/project.ts';
import { withFakeGcloud } from './without-desk.ts';
import { failure } from '../google/call.ts';
import { assertCallsDescribed } from '../google/described-calls.ts';
import { googleApis } from '../google/server.ts';

const DATABASE = 'firestore/projects/demo-project/databases/pubsub-guarantees';
const DAILY = { retention: '604800s', dailyRecurrence: {} };
const DEFAULTS = withDefaults({}).database;

async function setUp(t: TestContext, intercept?: Parameters<typeof googleApis>[0]) {
  const apis = await googleApis(intercept);
  t.after(async () => apis.close());
  apis.resources.set(DATABASE, {});
  const google = new GoogleProject(
    'demo-project',
    {
      getToken: async () => 'token',
      customEndpoint: () => apis.environment['GOOGLE_FIRESTORE_CUSTOM_ENDPOINT'],
    },
    { sleep: async () => {}, log: () => {} },
  );
  const schedules = () =>
    [...apis.resources].flatMap(([key, value]) => (key.startsWith(`${DATABASE}/`) ? [value] : []));
  return { ...apis, google, schedules };
}

test('a database gets one daily schedule for seven days, which only the first plan names', async (t) => {
  const { google, schedules, calls } = await setUp(t);
  assert.match((await planBackups(google, DEFAULTS)).join(), /create +daily backups .* 7 days/);
  assert.deepEqual(schedules(), []);
  for (const _ of ['first', 'second']) assert.equal(await applyBackups(google, DEFAULTS), undefined);
  assert.partialDeepStrictEqual(schedules(), [DAILY]);
  assert.equal(calls.filter(({ method }) => method !== 'GET').length, 1);
  assert.deepEqual(await planBackups(google, DEFAULTS), []);
  await t.test('Google describes these calls', { skip: NO_DOCUMENTS }, () => assertCallsDescribed(calls));
});

for (const backups of [true, false]) {
  test(`an operator's daily schedule stays untouched with backups: ${backups}`, async (t) => {
    const { google, resources, calls } = await setUp(t);
    resources.set(`${DATABASE}/backupSchedules/own`, { ...DAILY, retention: '8467200s' });
    assert.deepEqual(await planBackups(google, { ...DEFAULTS, backups }), []);
    assert.equal(await applyBackups(google, { ...DEFAULTS, backups }), undefined);
    assert.ok(calls.every(({ method }) => method === 'GET'));
  });
}

test('a daily schedule is added beside a weekly schedule', async (t) => {
  const { google, resources, schedules } = await setUp(t);
  const weekly = { retention: '8467200s', weeklyRecurrence: { day: 'MONDAY' } };
  resources.set(`${DATABASE}/backupSchedules/own`, weekly);
  await applyBackups(google, DEFAULTS);
  assert.partialDeepStrictEqual(schedules(), [weekly, DAILY]);
});

for (const [database, count] of [
  [{ backups: false }, 0],
  [{ existing: true }, 0],
  [{ existing: true, backups: true }, 1],
] as const) {
  test(`database: ${JSON.stringify(database)} gets ${count} schedules`, async (t) => {
    const { google, schedules } = await setUp(t);
    const config = withDefaults({ database });
    assert.equal((await planBackups(google, config.database)).length, count);
    await applyBackups(google, config.database);
    assert.equal(schedules().length, count);
  });
}

test('a creation whose response is lost counts as a success', async (t) => {
  const { google, resources, schedules } = await setUp(t, ({ method }) => {
    if (method !== 'POST' || schedules().length > 0) return undefined;
    resources.set(`${DATABASE}/backupSchedules/lost`, DAILY);
    return failure(503, 'UNAVAILABLE', 'Try again.');
  });
  assert.equal(await applyBackups(google, DEFAULTS), undefined);
  assert.deepEqual(schedules(), [DAILY]);
});

for (const [refusals, outcome, expected] of [
  [8, 'gets its schedule', /^scheduled$/],
  [13, 'is reported', /could not be scheduled.*caller does not have permission/s],
] as const) {
  test(`a new database that denies ${refusals} calls ${outcome}`, async (t) => {
    let count = 0;
    const { google } = await setUp(t, () =>
      count++ < refusals
        ? failure(403, 'PERMISSION_DENIED', 'The caller does not have permission')
        : undefined,
    );
    assert.match((await applyBackups(google, DEFAULTS)) ?? 'scheduled', expected);
  });
}

test('a missing permission does not stop the plan, and its error names both remedies', async (t) => {
  const { google } = await setUp(t, () => failure(403, 'PERMISSION_DENIED', 'Denied.'));
  assert.equal((await planBackups(google, DEFAULTS)).length, 1);
  assert.match((await applyBackups(google, DEFAULTS)) ?? '', /backupSchedulesAdmin.*backups: false.*Denied/s);
});

test('deploy plans the backups, and exits with 1 after the deployment if it cannot schedule them', async (t) => {
  const [project, list] = await withFakeGcloud(t);
  // The fake APIs don't know this database.
  const config = `project: demo-project
region: europe-west1
alerts: false
database: { name: unlisted }
functions: { once: { kind: dedup, from: raw, to: clean } }
subscriptions: { invoices: { topic: clean } }
`;
  const { code, output } = await project.deploy(config, { with: 'gcloud', yes: true });
  assert.match(output, /create +daily backups of the database unlisted.*doctor: .*could not be scheduled/s);
  assert.match(list(), /^functions once$/m);
  assert.equal(code, 1);
});

test('gcloud.sh schedules backups once, unless it gets --no-backups', async (t) => {
  const all = await projects();
  t.after(all.close);
  let state = await all.project(WITH_APIS);
  const countAfterRun = async (...flags: readonly string[]) => {
    const ran = await all.run(['--function=once:dedup:raw:clean', '--no-monitoring', ...flags], { state });
    assert.equal(ran.code, 0, ran.err);
    ({ state } = ran);
    return (await contents(state))['database pubsub-guarantees']?.match(/--recurrence=daily/g)?.length ?? 0;
  };
  const counts = [await countAfterRun('--no-backups'), await countAfterRun(), await countAfterRun()];
  assert.deepEqual(counts, [0, 1, 1]);
});
