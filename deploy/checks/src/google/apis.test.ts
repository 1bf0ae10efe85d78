/**
 * Tests that the fake Google APIs reject the same calls as Google. Otherwise the deployment checks would pass too
 * easily.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { JsonObject } from '../module.ts';
import { createCloud, handle } from './apis.ts';
import { objectOf } from './call.ts';
import type { Options } from './cloud.ts';

const P = 'projects/demo-project';

function standIn(options: Options = {}) {
  const clock = { now: 0 };
  const cloud = createCloud({ ...options, now: () => clock.now });
  const reply = (line: string, body: JsonObject = {}) => {
    const [method = '', api = '', path = '', query] = line.split(/[ ?]/);
    return handle(cloud, { api, method, path, body, query: new URLSearchParams(query), origin: '' });
  };
  return { clock, reply, status: (...call: Parameters<typeof reply>) => reply(...call)[0] };
}

test('in a new project, an API accepts calls only after the enable operation and a propagation delay', () => {
  const { clock, status } = standIn({ newProject: true, operationMs: 10, enableDelayMs: 10 });
  status(`POST serviceusage ${P}/services/pubsub.googleapis.com:enable`);
  const statuses = [0, 10, 20].map((now) => {
    clock.now = now;
    return status(`GET pubsub ${P}/topics`);
  });
  assert.deepEqual(statuses, [403, 403, 200]);
});

test('creating a sixth service account within one minute fails with 429', () => {
  const { clock, status } = standIn({ accountsPerMinute: 5 });
  const create = (id: number) => status(`POST iam ${P}/serviceAccounts`, { accountId: `account-${id}` });
  assert.deepEqual([1, 2, 3, 4, 5, 6].map(create), [200, 200, 200, 200, 200, 429]);
  clock.now = 60_000;
  assert.equal(create(6), 200);
});

test('creating a queue fails in a region without Cloud Tasks, or with a recently deleted name', () => {
  const { status } = standIn();
  const queues = (region: string) => `${P}/locations/${region}/queues`;
  const create = (region: string) =>
    status(`POST cloudtasks ${queues(region)}`, { name: `${queues(region)}/q` });
  assert.deepEqual([create('europe-west4'), create('europe-west1')], [400, 200]);
  status(`DELETE cloudtasks ${queues('europe-west1')}/q`);
  assert.equal(create('europe-west1'), 400);
});

test('App Engine requires the default service first, and cannot delete it or a version with traffic', () => {
  const { status } = standIn();
  const services = 'appengine apps/other-project/services';
  status('POST cloudresourcemanager projects', { projectId: 'other-project' });
  status('POST serviceusage projects/other-project/services/appengine.googleapis.com:enable');
  status('POST appengine apps', { id: 'other-project', locationId: 'europe-west' });
  assert.equal(status(`POST ${services}/republisher/versions`, { id: 'one' }), 400);
  for (const id of ['one', 'two']) status(`POST ${services}/default/versions`, { id });
  assert.deepEqual(
    ['default', 'default/versions/one', 'default/versions/two'].map((path) =>
      status(`DELETE ${services}/${path}`),
    ),
    [400, 400, 200],
  );
});

test("a protected database cannot be deleted, and a deleted role's ID cannot be reused", () => {
  const { status } = standIn();
  const database = { locationId: 'eur3', deleteProtectionState: 'DELETE_PROTECTION_ENABLED' };
  status(`POST firestore ${P}/databases?databaseId=data`, database);
  assert.equal(status(`DELETE firestore ${P}/databases/data`), 400);
  const createRole = () => status(`POST iam ${P}/roles`, { roleId: 'tasks' });
  assert.deepEqual([createRole(), status(`DELETE iam ${P}/roles/tasks`), createRole()], [200, 200, 400]);
});

test('responses omit fields with zero values, except entries of maps', () => {
  const [, topic] = standIn().reply(`PUT pubsub ${P}/topics/orders`, {
    kmsKeyName: '',
    labels: { team: '' },
  });
  assert.deepEqual(topic, { name: `${P}/topics/orders`, labels: { team: '' } });
});

for (const kind of ['service', 'workerPool']) {
  test(`a ${kind} keeps its old revision after a failed start, until a new revision is requested`, () => {
    let error: string | undefined;
    const { reply } = standIn({ startRevision: () => error });
    const collection = `${P}/locations/europe-west1/${kind}s`;
    const deploy = (line: string, image: string) => {
      const [, operation] = reply(line, { template: { containers: [{ image }] } });
      const [, { latestCreatedRevision, latestReadyRevision }] = reply(`GET run ${collection}/api`);
      return ['error' in operation, latestCreatedRevision, latestReadyRevision];
    };
    const [first, second, third] = [1, 2, 3].map((number) => `${collection}/api/revisions/api-0000${number}`);
    assert.deepEqual(deploy(`POST run ${collection}?${kind}Id=api`, 'old'), [false, first, first]);
    error = 'No port.';
    assert.deepEqual(deploy(`PATCH run ${collection}/api`, 'new'), [true, second, first]);
    assert.deepEqual(reply(`GET run ${first}`)[1]['containers'], [{ image: 'old' }]);
    error = undefined;
    assert.deepEqual(deploy(`PATCH run ${collection}/api`, 'new'), [true, second, first]);
    assert.deepEqual(deploy(`PATCH run ${collection}/api?forceNewRevision=true`, 'new'), [
      false,
      third,
      third,
    ]);
  });
}

test('a failed execution fails the operation that waits for it', () => {
  const { reply } = standIn({ runJob: () => 'Exit code 1.' });
  const jobs = `run ${P}/locations/europe-west1/jobs`;
  const errors = [
    reply(`POST ${jobs}?jobId=started`, { startExecutionToken: 'a' }),
    reply(`POST ${jobs}?jobId=awaited`, { runExecutionToken: 'a' }),
    reply(`POST ${jobs}/started:run`),
  ].map(([, { error }]) => objectOf(error)['message']);
  assert.deepEqual(errors, [undefined, 'Exit code 1.', 'Exit code 1.']);
});

test('a new project rejects a grant to a service agent until the agent is requested', () => {
  const { status } = standIn({ newProject: true });
  status('POST storage b?project=demo-project', { name: 'files' });
  const members = ['serviceAccount:service-123456789012@gcp-sa-pubsub.iam.gserviceaccount.com'];
  const grant = () => status('PUT storage b/files/iam', { bindings: [{ role: 'roles/viewer', members }] });
  assert.equal(grant(), 400);
  status(`POST serviceusage ${P}/services/pubsub.googleapis.com:generateServiceIdentity`);
  assert.equal(grant(), 200);
});

test('a policy write fails for a new account, for a concurrent change and for an outdated etag', () => {
  const { reply, status } = standIn();
  status(`POST iam ${P}/serviceAccounts`, { accountId: 'runner' });
  const [, read] = reply(`POST cloudresourcemanager ${P}:getIamPolicy`);
  const members = ['serviceAccount:runner@demo-project.iam.gserviceaccount.com'];
  const policy = { ...(read as object), bindings: [{ role: 'roles/viewer', members }] };
  const write = () => status(`POST cloudresourcemanager ${P}:setIamPolicy`, { policy });
  assert.deepEqual([write(), write(), write(), write()], [400, 409, 200, 409]);
});

test("a region's first function fails to build, and a concurrent one loses the race for the bucket", () => {
  const { reply, status } = standIn();
  const functions = `cloudfunctions ${P}/locations/europe-west1/functions`;
  const create = (id: string) =>
    status(`POST ${functions}?functionId=${id}`, { buildConfig: { serviceAccount: 'builder' } });
  assert.deepEqual(['a', 'b', 'b'].map(create), [200, 409, 200]);
  assert.deepEqual(
    ['a', 'b'].map((id) => reply(`GET ${functions}/${id}`)[1]['state']),
    ['FAILED', 'ACTIVE'],
  );
});

test('an alert policy is enabled unless the request disables it', () => {
  const { reply } = standIn();
  const create = (fields: JsonObject) =>
    objectOf(
      reply(`POST monitoring ${P}/alertPolicies`, { conditions: [{ displayName: 'c' }], ...fields })[1],
    )['enabled'];
  assert.deepEqual([create({}), create({ enabled: false })], [true, false]);
});
