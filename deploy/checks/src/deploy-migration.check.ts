/** Deploys the shop example on Cloud SQL, with Terraform, Google's provider and fake Google APIs. */
import assert from 'node:assert/strict';
import { appendFileSync, cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { fullOnly } from 'pubsub-guarantees/src/fixtures/depth.ts';
import { userProject } from './deploy-command/without-desk.ts';
import { listOf, objectOf } from './google/call.ts';
import { assertCallsDescribed } from './google/described-calls.ts';
import { googleApis, needsProvider } from './google/server.ts';

const SHOP = join(import.meta.dirname, '../../../examples/projects/shop');
const PLACE = 'project: demo-project\nregion: europe-west1\n';
const INSTANCE = 'demo-project:europe-west1:main';
const JOB = 'jobs/pubsub-guarantees-migrate';

/** Opens a new project that has only the shop's secrets. */
async function openShop(t: TestContext, config: string) {
  const job: { runs: number; error?: string | undefined } = { runs: 0 };
  const apis = await googleApis(undefined, {
    newProject: true,
    runJob() {
      job.runs += 1;
      return job.error;
    },
  });
  const project = await userProject(apis.environment, { sleep: '#!/bin/sh\n' });
  t.after(async () => Promise.all([project.close(), apis.close()]));
  cpSync(SHOP, project.folder, { recursive: true });
  writeFileSync(
    join(project.folder, 'package-lock.json'),
    '{ "packages": { "node_modules/pubsub-guarantees": {} } }',
  );
  const api = 'projects/demo-project/services/secretmanager.googleapis.com';
  apis.resources.set(`serviceusage/${api}`, {
    name: api,
    config: { name: 'secretmanager.googleapis.com' },
    state: 'ENABLED',
  });
  for (const secret of ['shop-database-url', 'shop-redis-url']) {
    const name = `projects/demo-project/secrets/${secret}`;
    apis.resources.set(`secretmanager/${name}`, { name });
    apis.resources.set(`secretmanager/${name}/versions/1`, { name: `${name}/versions/1`, state: 'ENABLED' });
  }
  const deploy = async (expectedCode: number): Promise<string> => {
    const { code, output } = await project.deploy(PLACE + config, { yes: true });
    assert.equal(code, expectedCode, output.slice(-5000));
    assert.deepEqual(apis.strays, []);
    return output;
  };
  const cloudRun = (path: string) =>
    objectOf(apis.resources.get(`run/projects/demo-project/locations/europe-west1/${path}`));
  return { ...apis, folder: project.folder, job, deploy, cloudRun };
}

describe('deploy with stores.postgres.migrate', needsProvider, () => {
  test('one command deploys the shop on an existing instance', fullOnly, async (t) => {
    const config = readFileSync(join(SHOP, 'pubsub-guarantees.yaml'), 'utf8').replace(
      'my-shop:',
      'demo-project:',
    );
    const { calls, cloudRun, deploy, job, resources } = await openShop(
      t,
      `${config}alerts: { email: on-call@demo-project.appspotmail.com }\nrepublisher: { platform: cloud-run }\n`,
    );
    resources.set('sqladmin/projects/demo-project/instances/main', { name: 'main', region: 'europe-west1' });
    assert.doesNotMatch(await deploy(0), /pubsub-guarantees migrate/);
    const order = calls.flatMap(({ path, query }) =>
      path.endsWith(`${JOB}:run`) ? 'migration' : (query.get('serviceId') ?? query.get('workerPoolId') ?? []),
    );
    assert.equal(
      order.find((name) => name !== 'republisher'),
      'migration',
    );
    for (const { template } of [
      cloudRun('services/api'),
      cloudRun('services/worker'),
      cloudRun('workerPools/jobs'),
      objectOf(cloudRun(JOB)['template']),
    ]) {
      const { volumes, containers } = objectOf(template);
      assert.deepEqual(
        listOf(volumes).map(({ cloudSqlInstance }) => cloudSqlInstance),
        [{ instances: [INSTANCE] }],
      );
      assert.deepEqual(listOf(containers)[0]?.['volumeMounts'], [
        { name: 'cloudsql', mountPath: '/cloudsql' },
      ]);
    }
    assert.equal(objectOf(cloudRun('services/api')['scaling'])['maxInstanceCount'], 10);
    const grants = JSON.stringify(
      [...resources.values()]
        .flatMap(({ bindings }) => listOf(bindings))
        .filter(({ role }) => role === 'roles/cloudsql.client'),
    );
    assert.deepEqual(grants.match(/(?<=serviceAccount:)[^@]+/g)?.toSorted(), [
      'api-run',
      'guarantees-app',
      'jobs-run',
      'worker-run',
    ]);
    assert.match(grants, /projects\/demo-project\/instances\/main/);
    assert.match(await deploy(0), /No changes/);
    assert.equal(job.runs, 1);
    assert.match(JSON.stringify(cloudRun(JOB)), /\/services@sha256:/);
    assertCallsDescribed(calls);
  });

  test(
    'on a created instance, a failed migration keeps the old revision and runs again',
    fullOnly,
    async (t) => {
      const { cloudRun, deploy, folder, job, resources } = await openShop(
        t,
        `alerts: false
stores:
  network: default
  postgres: { create: { tier: db-g1-small, standby: false }, migrate: node src/migrate.ts }
services: { api: { command: node src/main.ts, public: true } }
`,
      );
      await deploy(0);
      const { tier, availabilityType } = objectOf(
        resources.get('sqladmin/projects/demo-project/instances/guarantees')?.['settings'],
      );
      assert.deepEqual([tier, availabilityType], ['db-g1-small', 'ZONAL']);
      assert.match(JSON.stringify(cloudRun(JOB)), /"mountPath":"\/etc\/postgres".*"network":"default"/);
      const revision = () => cloudRun('services/api')['latestCreatedRevision'];
      const oldRevision = revision();

      appendFileSync(join(folder, 'src/migrate.ts'), ';');
      job.error = 'The container exited with an error.';
      assert.match(
        await deploy(1),
        /The migration failed.*The container exited with an error.*gcloud logging read.*deploy again/s,
      );
      assert.equal(revision(), oldRevision);

      job.error = undefined;
      await deploy(0);
      assert.notEqual(revision(), oldRevision);
      assert.match(await deploy(0), /No changes/);
      assert.equal(job.runs, 3);
    },
  );
});
