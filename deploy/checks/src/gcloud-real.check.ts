/**
 * Runs `deploy/gcloud.sh` with the real gcloud against fake Google APIs on loopback. A gcloud call takes about a
 * second, so the test that deploys, destroys and redeploys is only in the full run.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fullOnly } from 'pubsub-guarantees/src/fixtures/depth.ts';
import { factsOfDryRun } from './facts/dry-run-facts.ts';
import { assertComponentsInstalled } from './gcloud-project/components.ts';
import { WITH_APIS } from './gcloud-project/failure-points.ts';
import { type Projects, projects } from './gcloud-project/project.ts';
import { failure } from './google/call.ts';
import type { Resources } from './google/cloud.ts';
import { type GoogleApis, googleApis, needsGcloud } from './google/server.ts';

const APP_ACCOUNT = 'demo-project@appspot.gserviceaccount.com';
const STAGING_BUCKET = 'staging.demo-project.appspot.com';

/** The display names of the stored alert policies and dashboards. */
const monitoringTitles = (resources: Resources): readonly string[] =>
  [...resources]
    .filter(([key]) => key.startsWith('monitoring/'))
    .map(([, { displayName }]) => displayName as string)
    .toSorted();

/**
 * Returns the display names of the alert policies and the dashboard that a dry run would create. Other tests check that
 * the dry run matches Terraform.
 */
async function plannedTitles(all: Projects, args: readonly string[]): Promise<readonly string[]> {
  const { out } = await all.run([...args, '--dry-run']);
  return [...factsOfDryRun(out).keys()]
    .flatMap((name) => /(?<=^(alert|dashboard) ).*/.exec(name)?.[0] ?? [])
    .toSorted();
}

type Binding = Readonly<{ role: string; members?: readonly string[] }>;

const grants = (resources: Resources): readonly string[] =>
  [...resources]
    .flatMap(([key, { bindings = [] }]) =>
      (bindings as readonly Binding[]).flatMap(({ role, members = [] }) =>
        members.map((member) => `${key} ${role} ${member}`),
      ),
    )
    .toSorted();

test(
  'a new project gets every alert, its metric and the dashboard, and a second run adds no duplicates',
  needsGcloud,
  async (t) => {
    const [all, apis] = await Promise.all([projects(), googleApis()]);
    t.after(async () => Promise.all([all.close(), apis.close()]));
    await assertComponentsInstalled(apis.environment);
    const args = ['--function', 'once:dedup:orders:unique', '--no-desk'];
    const expected = await plannedTitles(all, args);
    assert.equal(expected.length, 6);
    const options = {
      state: await all.project(WITH_APIS),
      faults: { REAL: '^(alpha )?(monitoring|logging) ' },
      environment: apis.environment,
    };
    for (const run of ['first', 'second']) {
      const { code, err } = await all.run(args, options);
      assert.equal(code, 0, err);
      assert.deepEqual(monitoringTitles(apis.resources), expected, `${run} run`);
    }
    assert.partialDeepStrictEqual(
      apis.resources.get('logging/projects/demo-project/metrics/pubsub_guarantees_dropped'),
      {
        filter: factsOfDryRun((await all.run([...args, '--dry-run'])).out).get(
          'lines of metric pubsub_guarantees_dropped',
        )?.['filter'],
        labelExtractors: { reason: 'EXTRACT(jsonPayload.reason)' },
      },
    );
    assert.deepEqual(
      apis.calls
        .filter(({ api, method }) => api === 'logging' && method !== 'GET')
        .map(({ method }) => method),
      ['POST', 'PUT'],
    );
    assert.deepEqual(apis.strays, []);
  },
);

test('gcloud lists and deletes App Engine versions as the script expects', needsGcloud, async (t) => {
  const [all, apis] = await Promise.all([projects(), googleApis()]);
  t.after(async () => Promise.all([all.close(), apis.close()]));
  const service = 'apps/demo-project/services/republisher';
  // Create App Engine versions, from the oldest to the newest.
  for (const [day, id] of ['serving', 'site', 'c', 'e', 'a', 'd', 'b'].entries()) {
    const name = `${service}/versions/${id}`;
    const envVariables = id === 'site' ? {} : { ALLOWED_TOPICS: 'due', DEAD_LETTER_TOPIC: 'lost' };
    apis.resources.set(`appengine/${name}`, {
      id,
      name,
      createTime: `2026-01-1${day}T00:00:00Z`,
      envVariables,
    });
  }
  apis.resources.set(`appengine/${service}`, {
    id: 'republisher',
    name: service,
    split: { allocations: { serving: 1 } },
  });
  const { code, err } = await all.run(['--function=later:delay:orders:due', '--no-monitoring', '--no-desk'], {
    state: await all.project(WITH_APIS),
    faults: { REAL: '^app versions ' },
    environment: apis.environment,
  });
  assert.equal(code, 0, err);
  assert.deepEqual(
    keys(apis, /\/versions\//).map((key) => key.split('/').at(-1)),
    ['a', 'b', 'd', 'e', 'serving', 'site'],
  );
  assert.deepEqual(apis.strays, []);
});

test('gcloud stores a filter and the ordering, and reads them back', needsGcloud, async (t) => {
  const [all, apis] = await Promise.all([projects(), googleApis()]);
  t.after(async () => Promise.all([all.close(), apis.close()]));
  const subscriptions = 'pubsub/projects/demo-project/subscriptions';
  for (const topic of ['orders', 'once-dead-letters'])
    apis.resources.set(`pubsub/projects/demo-project/topics/${topic}`, {});
  const filter = String.raw`-attributes.a = "'b'; c,\" é"`;
  const options = {
    state: await all.project(WITH_APIS),
    faults: { REAL: '^pubsub subscriptions (describe|create|update) once-push ' },
    environment: apis.environment,
  };
  const args = [
    '--function=once:dedup:orders:unique',
    '--no-monitoring',
    '--no-desk',
    '--ordering-keys=once',
  ];
  const first = await all.run([...args, `--filter=once:${filter}`], options);
  assert.equal(first.code, 0, first.err);
  assert.equal(apis.resources.get(`${subscriptions}/once-push`)?.['enableMessageOrdering'], true);
  const second = await all.run([...args, `--filter=once:${filter}`], options);
  assert.equal(second.code, 0, second.err);
  assert.equal(apis.resources.get(`${subscriptions}/once-push`)?.['filter'], filter);
  const { err } = await all.run([...args, '--filter=once:attributes:b'], options);
  assert.ok(err.includes(`has the filter ${filter}, and`), err);
  assert.deepEqual(apis.strays, []);
});

test(
  'gcloud prints the owners of functions and subscriptions as the script expects',
  needsGcloud,
  async (t) => {
    const [all, apis] = await Promise.all([projects(), googleApis()]);
    t.after(async () => Promise.all([all.close(), apis.close()]));
    const name = 'projects/demo-project/locations/europe-west1/functions/once';
    const options = {
      state: await all.project(WITH_APIS),
      faults: {
        REAL: ' describe once(-push)? .*labels',
        ASKED: 'beta services',
        REFUSAL: 'The checks passed.',
      },
      environment: apis.environment,
    };
    const oidcToken = { serviceAccountEmail: 'once-push@demo-project.iam.gserviceaccount.com' };
    apis.resources.set('pubsub/projects/demo-project/subscriptions/once-push', {
      pushConfig: { pushEndpoint: 'https://once.example', oidcToken },
    });
    for (const [fields, expected] of [
      [{}, /function once serves another program/],
      [{ labels: { a: 'b', 'goog-terraform-provisioned': 'true' } }, /Terraform manages once\./],
      [
        { serviceConfig: { environmentVariables: { A: 'b', SOURCE_SUBSCRIPTION: 'once-push' } } },
        /The checks passed/,
      ],
    ] as const) {
      apis.resources.set(`cloudfunctions/${name}`, {
        name,
        environment: 'GEN_2',
        buildConfig: { entryPoint: 'charge' },
        ...fields,
      });
      const { err } = await all.run(['--function=once:dedup:orders:unique'], options);
      assert.match(err, expected);
      assert.doesNotMatch(err, /may belong/);
    }
    assert.deepEqual(apis.strays, []);
  },
);

const keys = ({ resources }: GoogleApis, pattern: RegExp): readonly string[] =>
  [...resources.keys()].filter((key) => pattern.test(key)).toSorted();

/** Every resource and every grant, without the IDs of alerts, dashboards and App Engine versions, which vary. */
const inventory = (apis: GoogleApis): readonly string[] => [
  ...keys(apis, /^(?!monitoring|.*\/(operations|revisions)\/)/).map((key) =>
    key.replace(/\/v[\da-f]{12}$/, '/VERSION'),
  ),
  ...monitoringTitles(apis.resources),
  ...grants(apis.resources),
];

const QUEUES = 'cloudtasks/projects/demo-project/locations/europe-west1/queues';
const queueStates = ({ resources }: GoogleApis): readonly unknown[] =>
  ['delay', 'wake'].map((id) => resources.get(`${QUEUES}/${id}`)?.['state']);

const STAGING_GRANT = `storage/b/${STAGING_BUCKET}:policy roles/storage.admin serviceAccount:`;
const PIPELINE =
  '--function pay:pipeline:payments:ready --outbox pay:payments --outbox-trigger pay --job-alerts --no-desk --enable-services'.split(
    ' ',
  );

const lifeCycle = { skip: needsGcloud.skip || fullOnly.skip };

test('the script deploys, destroys and redeploys with the real gcloud', {
  ...lifeCycle,
  concurrency: 2,
}, async (t) => {
  // The first POST to each of these paths fails, as it does in a new project.
  const delays = new Map([
    [
      '/pay-push@demo-project.iam.gserviceaccount.com:getIamPolicy',
      failure(
        403,
        'PERMISSION_DENIED',
        "Permission 'iam.serviceAccounts.getIamPolicy' denied on resource (or it may not exist).",
      ),
    ],
    [
      '/functions',
      failure(
        400,
        'FAILED_PRECONDITION',
        'Could not build the function due to a missing permission on the build service account.',
      ),
    ],
    [
      '/triggers',
      failure(400, 'FAILED_PRECONDITION', 'Permission denied while using the Eventarc Service Agent.'),
    ],
  ]);
  const project = await googleApis(({ method, path }) => {
    const [end = '', reply] =
      [...delays].find(([suffix]) => method === 'POST' && path.endsWith(suffix)) ?? [];
    delays.delete(end);
    return reply;
  });
  const [all, copy] = await Promise.all([projects(), googleApis()]);
  t.after(async () => Promise.all([all.close(), project.close(), copy.close()]));
  const run = async (apis: GoogleApis, ...more: readonly string[]): Promise<void> => {
    const { code, err } = await all.run([...PIPELINE, ...more], {
      faults: { REAL: '.' },
      environment: apis.environment,
    });
    assert.deepEqual(apis.strays, []);
    assert.equal(code, 0, err.slice(-2_000));
  };

  await t.test('the first run of gcloud.sh creates every alert and the dashboard', async (step) => {
    await run(project);
    assert.deepEqual([...delays.keys()], []);
    assert.deepEqual(monitoringTitles(project.resources), await plannedTitles(all, PIPELINE));
    for (const account of [APP_ACCOUNT, 'republisher-run@demo-project.iam.gserviceaccount.com']) {
      assert.ok(grants(project.resources).includes(STAGING_GRANT + account), account);
    }
    step.diagnostic(
      `${keys(project, /alertPolicies/).length} alerts, ${keys(project, /dashboards/).length} dashboard`,
    );
  });
  const deployed = inventory(project);
  // An operator pauses one queue.
  project.resources.set(`${QUEUES}/wake`, { ...project.resources.get(`${QUEUES}/wake`), state: 'PAUSED' });
  const deployAgain = async (apis: GoogleApis): Promise<void> => {
    await run(apis);
    assert.deepEqual(inventory(apis), deployed);
    assert.deepEqual(queueStates(apis), ['RUNNING', 'PAUSED']);
  };

  // The second run uses a copy of the project, so that it can run concurrently with the other steps.
  for (const [key, resource] of project.resources) copy.resources.set(key, resource);
  const secondRun = t.test('a second run of gcloud.sh changes no resource or grant', async () =>
    deployAgain(copy),
  );
  for (const title of ['--destroy removes everything that runs', 'a second --destroy succeeds']) {
    await t.test(title, async () => {
      await run(project, '--destroy');
      assert.deepEqual(
        keys(
          project,
          /^monitoring|^logging|^run|\/(functions|jobs|triggers|versions)\/|\.iam\.gserviceaccount/,
        ),
        [],
      );
      assert.deepEqual(grants(project.resources), [
        ...['artifactregistry.writer', 'logging.logWriter'].map(
          (role) =>
            `cloudresourcemanager/projects/demo-project:policy roles/${role} serviceAccount:${APP_ACCOUNT}`,
        ),
        STAGING_GRANT + APP_ACCOUNT,
      ]);
      assert.deepEqual(queueStates(project), ['PAUSED', 'PAUSED']);
    });
  }
  await t.test('deploying again after --destroy restores every resource and grant', async () =>
    deployAgain(project),
  );
  await secondRun;
});
