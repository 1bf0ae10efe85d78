/** Runs the script of the `build` module, as `package` bundles it, in a folder without `node_modules`. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { promisify } from 'node:util';
import { bundleTerraformStep } from '../../src/package/terraform-step.ts';
import { failure, type Reply } from './google/call.ts';
import { googleApis } from './google/server.ts';

const ACCOUNT = 'projects/demo-project/serviceAccounts/build@demo-project.iam.gserviceaccount.com';
const BUILD = {
  kind: 'build',
  project: 'demo-project',
  region: 'europe-west1',
  request: {
    storageSource: { bucket: 'sources', object: 'a.tar.gz' },
    imageUri: 'europe-west1-docker.pkg.dev/demo-project/images/a:1',
    buildpackBuild: {},
    serviceAccount: ACCOUNT,
  },
};
const bundle = await bundleTerraformStep();

async function setUp(t: TestContext, ...args: Parameters<typeof googleApis>) {
  const apis = await googleApis(...args);
  t.after(async () => apis.close());
  for (const key of [
    'storage/b/sources/o/a.tar.gz',
    'artifactregistry/projects/demo-project/locations/europe-west1/repositories/images',
    `iam/${ACCOUNT}`,
  ])
    apis.resources.set(key, {});
  const script = join(apis.environment['HOME']!, 'step.cjs');
  writeFileSync(script, bundle);
  const run = async (step: object, variables: NodeJS.ProcessEnv = {}) =>
    promisify(execFile)(process.execPath, [script], {
      env: { ...apis.environment, STEP: JSON.stringify(step), ...variables },
    });
  return { ...apis, run };
}

test('the step waits until the build has succeeded, also after a failed poll', async (t) => {
  const replies: Reply[] = [failure(503, 'UNAVAILABLE', 'Try again.'), [200, { status: 'WORKING' }]];
  const { calls, run } = await setUp(t, ({ api }) => (api === 'cloudbuild' ? replies.shift() : undefined));
  await run(BUILD);
  assert.deepEqual(
    calls.map(({ api, status }) => `${api} ${status}`),
    ['run 200', 'cloudbuild 503', 'cloudbuild 200', 'cloudbuild 200'],
  );
});

test('a failed build reports its reason and its log', async (t) => {
  const failed: Reply = [200, { status: 'FAILURE', failureInfo: { detail: 'npm ci exited with 1' } }];
  const { run } = await setUp(t, ({ api }) => (api === 'cloudbuild' ? failed : undefined));
  await assert.rejects(run(BUILD), {
    code: 1,
    stdout: /^Build log: https:/,
    stderr: 'The build ended with FAILURE. npm ci exited with 1\n',
  });
});

test('the step makes no call without credentials', async (t) => {
  const { calls, run } = await setUp(t);
  await assert.rejects(run(BUILD, { GOOGLE_OAUTH_ACCESS_TOKEN: '' }), { stderr: /^No Google credentials/ });
  assert.deepEqual(calls, []);
});

test('the step creates a service agent', async (t) => {
  const { calls, run } = await setUp(t);
  await run({ kind: 'service-agent', project: 'demo-project', service: 'iap.googleapis.com' });
  assert.deepEqual(
    calls.map(({ version, path, status }) => [version, path, status]),
    [['v1beta1', 'projects/demo-project/services/iap.googleapis.com:generateServiceIdentity', 200]],
  );
});

test('a migration starts only after an earlier execution has ended, and reports its own failure', async (t) => {
  const job = 'projects/demo-project/locations/europe-west1/jobs/migrate';
  const earlier = { name: `${job}/executions/migrate-earlier` };
  const ended: Reply = [200, { conditions: [{ type: 'Completed', state: 'CONDITION_SUCCEEDED' }] }];
  const replies = [undefined, ended];
  const { calls, resources, run } = await setUp(
    t,
    ({ path }) => (path === earlier.name ? replies.shift() : undefined),
    { runJob: () => 'Exit code 3.' },
  );
  resources.set(`run/${job}`, { name: job }).set(`run/${earlier.name}`, earlier);
  await assert.rejects(
    run({ kind: 'migration', project: 'demo-project', region: 'europe-west1', job: 'migrate' }),
    {
      code: 1,
      stderr:
        /^The migration failed.*Exit code 3\.\nRead its log: .*"migrate-\d+".*\nFix the cause and deploy again/,
    },
  );
  assert.deepEqual(
    calls.slice(1, 4).map(({ path }) => path),
    [earlier.name, earlier.name, `${job}:run`],
  );
});

test('the step schedules daily backups', async (t) => {
  const { resources, run } = await setUp(t);
  resources.set('firestore/projects/demo-project/databases/shop', {});
  await run({ kind: 'backups', project: 'demo-project', database: 'shop' });
  const schedules = [...resources].filter(([key]) => key.includes('/databases/shop/backupSchedules/'));
  assert.partialDeepStrictEqual(
    schedules.map(([, schedule]) => schedule),
    [{ retention: '604800s' }],
  );
});
