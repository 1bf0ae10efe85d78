/** Tests the check that a region has Cloud Functions. function-region.check.ts runs it with each tool. */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { GoogleProject } from '../../../src/deploy/google/google-project.ts';
import { confirmFunctionRegion } from '../../../src/deploy/preflight/function-region.ts';
import { runPreflight } from '../../../src/deploy/preflight/preflight.ts';
import { load } from '../../../src/config/config-fixture.ts';
import { type Call, failure, notFound, type Reply } from '../google/call.ts';
import { googleApis } from '../google/server.ts';

const MISSING = 'europe-north2';
const SUBSCRIBER = 'subscribers: { billing: { topic: orders, once: true } }';
const FUNCTION = 'functions: { unique: { kind: dedup, from: orders, to: sales } }';

const onList =
  (reply: (query: URLSearchParams) => Reply) =>
  ({ api, query }: Call): Reply | undefined =>
    api === 'cloudfunctions' ? reply(query) : undefined;

async function open(t: TestContext, ...options: Parameters<typeof googleApis>) {
  const apis = await googleApis(...options);
  t.after(async () => apis.close());
  const { origin } = new URL(apis.environment['GOOGLE_PUBSUB_CUSTOM_ENDPOINT']!);
  const time = { waitedMs: 0 };
  const google = new GoogleProject(
    'demo-project',
    {
      getToken: async () => 'made-up-token',
      customEndpoint: (api, version) => `${origin}/${api}/${version}/`,
    },
    { sleep: async (ms) => (time.waitedMs += ms), log: () => {} },
  );
  const configOf = (text: string, region: string) => ({ ...load(text), project: 'demo-project', region });
  return {
    time,
    calls: apis.calls,
    preflight: async (text: string, region = MISSING) =>
      (await runPreflight(google, configOf(text, region))).join('\n'),
    confirm: async (text: string, region = MISSING) => confirmFunctionRegion(google, configOf(text, region)),
    changes: () =>
      apis.calls.filter(({ method, path }) => method !== 'GET' && !path.endsWith(':testIamPermissions')),
  };
}

test('a region without Cloud Functions is refused for the default worker, with both remedies', async (t) => {
  const { preflight } = await open(t);
  await assert.rejects(
    preflight(SUBSCRIBER),
    /Desk's worker.* in europe-north2\. Use one of: europe-.*`desk: false`/,
  );
  assert.equal(await preflight(SUBSCRIBER, 'europe-north1'), '');
});

test('the error does not advise `desk: false` if the file would still fail', async (t) => {
  const { preflight } = await open(t);
  for (const text of [FUNCTION, `${FUNCTION}\ndesk: false`, SUBSCRIBER.replace('once', 'later')])
    await assert.rejects(preflight(text), /Cloud Functions, .* Use one of: [-a-z\d, ]+\.$/m);
});

test("the error suggests only regions that also have the file's other services", async (t) => {
  const { preflight } = await open(t);
  await assert.rejects(
    preflight(FUNCTION.replace('dedup', 'fifo')),
    /Use one of: europe-central2, europe-west1, europe-west2, europe-west3, europe-west6\./,
  );
});

test('a file that needs no function makes no call to Cloud Functions', async (t) => {
  const { preflight, confirm, calls } = await open(t);
  assert.equal(await preflight(`${SUBSCRIBER}\ndesk: false`), '');
  await confirm(`${SUBSCRIBER}\ndesk: false`);
  assert.ok(!calls.some(({ api }) => api === 'cloudfunctions'));
});

test('a region on a later page of the list is accepted', async (t) => {
  const page = (id: string) => ({ locations: [{ name: `projects/demo-project/locations/${id}` }] });
  const { preflight, confirm } = await open(
    t,
    onList((query) => [
      200,
      query.has('pageToken') ? page(MISSING) : { ...page('us-east1'), nextPageToken: 'next' },
    ]),
  );
  assert.equal(await preflight(FUNCTION), '');
  await confirm(FUNCTION);
});

for (const [situation, reply] of [
  ['is denied', failure(403, 'PERMISSION_DENIED', "Permission 'cloudfunctions.locations.list' denied.")],
  ['is unavailable', failure(503, 'UNAVAILABLE', 'Outage.')],
  ['is not found', notFound()],
  ['is empty', [200, {}]],
] as const) {
  test(`no region is refused if the list ${situation}`, async (t) => {
    const { preflight, confirm } = await open(
      t,
      onList(() => reply),
    );
    const warning = /warning: cannot check whether europe-north2 has Cloud Functions/;
    assert.match(await preflight(FUNCTION), reply[0] === 200 ? /^$/ : warning);
    await confirm(FUNCTION);
  });
}

test('a new project enables only Cloud Functions, and waits for it, before its region is refused', async (t) => {
  const clock = { time: { waitedMs: 0 } };
  const project = await open(t, undefined, {
    newProject: true,
    enableDelayMs: 60_000,
    now: () => clock.time.waitedMs,
  });
  clock.time = project.time;
  assert.match(
    await project.preflight(SUBSCRIBER),
    /warning: cannot check whether europe-north2 has Cloud Functions yet/,
  );
  assert.deepEqual(project.changes(), []);
  await assert.rejects(project.confirm(SUBSCRIBER), /in europe-north2.*`desk: false`/);
  assert.deepEqual(
    project.changes().map(({ body }) => body),
    [{ serviceIds: ['cloudfunctions.googleapis.com'] }],
  );
});

test('a new project is accepted in a region that has Cloud Functions', async (t) => {
  const { preflight, confirm, changes } = await open(t, undefined, { newProject: true });
  assert.doesNotMatch(await preflight(FUNCTION, 'europe-west1'), /Cloud Functions/);
  await confirm(FUNCTION, 'europe-west1');
  assert.deepEqual(changes(), []);
  await confirm(FUNCTION, 'europe-north1');
});

test('a new project is not refused if its API never starts', async (t) => {
  const { confirm, time } = await open(t, undefined, { newProject: true, enableDelayMs: 86_400_000 });
  await confirm(FUNCTION);
  assert.equal(time.waitedMs, 120_000);
});
