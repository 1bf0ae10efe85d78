/** Tests the dashboard's log-based metrics with Terraform and Google's provider. */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { fullOnly } from 'pubsub-guarantees/src/fixtures/depth.ts';
import { userProject } from './deploy-command/without-readers.ts';
import { text } from './facts/values.ts';
import { assertCallsDescribed } from './google/described-calls.ts';
import { googleApis, needsProvider } from './google/server.ts';
import { planMonitoring } from './handler-alert.ts';
import { outputOf } from './plans.ts';
import { terraform, TERRAFORM_FOLDER } from './terraform.ts';

const METRICS = 'logging/projects/demo-project/metrics';

const withFunction = (name: string) => ({
  subscribers: {},
  functions: { [name]: { subscription: `${name}-push` } },
});

test(
  'monitoring modules in one project get separate metrics, and a second plan is empty',
  needsProvider,
  async (t) => {
    const there = (await terraform())!;
    t.after(async () => there.close());
    const resources = await planMonitoring(there, {
      main: { ...withFunction('ledger'), streams: ['ledger'], republisher: { cloud_run: 'republisher' } },
      named: { ...withFunction('once'), deployment: 'billing' },
      twin: withFunction('twice'),
      patient: {
        subscribers: {},
        functions: { twice: { subscription: 'twice-push', oldest_age_seconds: 3600 } },
      },
      undrawn: { ...withFunction('other'), create_dashboard: false },
    });
    const names = resources
      .filter(({ type }) => type === 'google_logging_metric')
      .map(({ values }) => text(values['name']));
    assert.deepEqual(
      names.map((name) => /^pubsub_guarantees_(\w+)_[\da-f]{6}$/.exec(name)?.[1]),
      ['dropped', 'held', 'held_wait', 'lateness', 'billing_dropped', 'dropped', 'dropped'],
    );
    assert.equal(new Set(names).size, names.length);
    outputOf(await there.run('root', 'apply', 'plan'));
    outputOf(await there.run('root', 'plan', '-detailed-exitcode'));
    assertCallsDescribed(there.apis.calls.filter(({ api }) => api === 'logging'));

    await t.test('a refresh-only plan works after the metrics are deleted', async () => {
      for (const name of names) assert.ok(there.apis.resources.delete(`${METRICS}/${name}`));
      outputOf(await there.run('root', 'plan', '-refresh-only'));
    });
  },
);

test('deploy plans a metric only while the caller may create it', needsProvider, async (t) => {
  let isGranted = false;
  const apis = await googleApis(({ path, body }) => {
    if (isGranted || !path.endsWith(':testIamPermissions')) return undefined;
    return [
      200,
      { permissions: (body['permissions'] as string[]).filter((each) => !each.includes('.logMetrics.')) },
    ];
  });
  const project = await userProject(apis.environment);
  t.after(async () => Promise.all([project.close(), apis.close()]));
  const plan = async (): Promise<string> => {
    const config =
      'project: demo-project\nregion: europe-west1\nalerts: { channels: [] }\nfunctions: { once: { kind: dedup, from: orders, to: unique } }\n';
    const { code, output } = await project.deploy(config, { dryRun: true });
    assert.equal(code, 0, output);
    const file = join(project.folder, '.pubsub-guarantees/deploy/pubsub-guarantees/terraform/plan.txt');
    return output + (await readFile(file, 'utf8'));
  };
  const denied = await plan();
  assert.match(
    denied,
    /Warning: you lack logging\.logMetrics\.create,.*: dropped\..*google_monitoring_dashboard/s,
  );
  assert.doesNotMatch(denied, /google_logging_metric|Dropped duplicates/);
  isGranted = true;
  const granted = await plan();
  assert.match(granted, /google_logging_metric\.dashboard\["dropped"\] will be created/);

  await t.test('deploy imports a metric that an earlier removal has kept', async () => {
    const name = /pubsub_guarantees_dropped_\w+/.exec(granted)![0];
    const definition = await readFile(
      join(TERRAFORM_FOLDER, 'modules/monitoring/metrics/dropped.json'),
      'utf8',
    );
    apis.resources.set(`${METRICS}/${name}`, { ...(JSON.parse(definition) as object), name });
    assert.match(await plan(), /dashboard\["dropped"\] will be updated in-place\s+# \(imported from/);
  });
});

test('a caller who may only read the metrics can change and remove a deployment', {
  skip: needsProvider.skip || fullOnly.skip,
}, async (t) => {
  let isAdministrator = true;
  const apis = await googleApis(({ api, method, path, body }) => {
    if (isAdministrator) return undefined;
    if (api === 'logging' && method !== 'GET')
      return [403, { error: { code: 403, status: 'PERMISSION_DENIED' } }];
    if (!path.endsWith(':testIamPermissions')) return undefined;
    const isGranted = (permission: string) => !/\.logMetrics\.(?!get)/.test(permission);
    return [200, { permissions: (body['permissions'] as string[]).filter(isGranted) }];
  });
  const project = await userProject(apis.environment);
  t.after(async () => Promise.all([project.close(), apis.close()]));
  const once = `project: demo-project
region: europe-west1
alerts: { channels: [] }
topics: { entries: {}, ordered: {} }
functions:
  once: { kind: dedup, from: orders, to: unique }
`;
  const deploy = async (config: string, options: object = { yes: true }) => {
    const { code, output } = await project.deploy(config, options);
    assert.equal(code, 0, output);
    return output;
  };
  await deploy(`${once}  ledger: { kind: fifo, from: entries, to: ordered }\n`);
  isAdministrator = false;
  const changed = await deploy(once, { yes: true, retire: ['ledger'] });
  assert.match(changed, /stay missing or outdated: dropped\./);
  assert.match(
    changed,
    /pubsub_guarantees_held_\w+ was not deleted.*pubsub_guarantees_held_wait_\w+ was not deleted/s,
  );
  const removed = await deploy(once, { destroy: true, input: 'demo-project\n' });
  assert.match(removed, /pubsub_guarantees_dropped_\w+ was not deleted/);
});
