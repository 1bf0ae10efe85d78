/** Tests the secret versions that `deploy` passes to the stack module. rotated-secrets.check.ts applies them. */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { GoogleProject } from '../../../src/deploy/google/google-project.ts';
import type { StateResource } from '../../../src/deploy/plan/terraform-state.ts';
import { Rollout } from '../../../src/deploy/terraform/rollout.ts';
import { load } from '../../../src/config/config-fixture.ts';
import { failure } from '../google/call.ts';
import { googleApis } from '../google/server.ts';

const FUNCTIONS = `functions:
  cached: { kind: dedup, from: raw, to: clean, store: redis }
  plain: { kind: dedup, from: clean, to: done }
desk: true
`;
const EXISTING =
  'stores: { redis: { secret: redis-url }, postgres: { secret: postgres-url, migrate: false } }';

async function setUp(t: TestContext, stores: string, intercept?: Parameters<typeof googleApis>[0]) {
  const apis = await googleApis(intercept);
  t.after(async () => apis.close());
  const google = new GoogleProject(
    'demo-project',
    {
      getToken: async () => 'token',
      customEndpoint: () => apis.environment['GOOGLE_SECRET_MANAGER_CUSTOM_ENDPOINT'],
    },
    { sleep: async () => {}, log: () => {} },
  );
  const config = { ...load(FUNCTIONS + stores), project: 'demo-project', region: 'europe-west1' };
  const rollout = new Rollout(google, config);
  return {
    notes: rollout.notes,
    addVersion: (secret: string, number: number): void => {
      const name = `projects/demo-project/secrets/${secret}`;
      apis.resources.set(`secretmanager/${name}`, { name });
      const version = `${name}/versions/${number}`;
      apis.resources.set(`secretmanager/${version}`, { name: version, state: 'ENABLED' });
    },
    read: async (state?: readonly StateResource[]): Promise<unknown> =>
      JSON.parse(JSON.stringify(await rollout.readVariable(state))),
  };
}

test("a function gets the version of its own store's secret, and Desk gets those of all stores", async (t) => {
  const { addVersion, read } = await setUp(t, EXISTING);
  addVersion('redis-url', 2);
  addVersion('postgres-url', 5);
  assert.deepEqual(await read(), {
    cached: { secret_versions: 'redis-url:2' },
    plain: {},
    _desk: { secret_versions: 'postgres-url:5,redis-url:2' },
  });
});

test("a created store's secret counts as rotated from its second version on", async (t) => {
  const { addVersion, read } = await setUp(
    t,
    'deployment: shop\nstores: { redis: { create: true }, network: default }',
  );
  const beforeCreation = await read();
  addVersion('guarantees-shop-redis-url', 1);
  assert.deepEqual(await read(), beforeCreation);
  addVersion('guarantees-shop-redis-url', 2);
  const rotated = { secret_versions: 'guarantees-shop-redis-url:2' };
  assert.deepEqual(await read(), { cached: rotated, plain: {}, _desk: rotated });
});

test('an unreadable secret causes a warning, and the deployed versions stay', async (t) => {
  const { notes, read } = await setUp(t, EXISTING, () => failure(403, 'PERMISSION_DENIED', 'Denied.'));
  const deployed = (block: string, name: string): StateResource => ({
    block: `module.guarantees.${block}`,
    type: 'google_cloudfunctions2_function',
    attributes: {
      name,
      service_config: [{ environment_variables: { GUARANTEES_SECRET_VERSIONS: `of ${name}` } }],
    },
  });
  const state = [
    deployed('module.functions.google_cloudfunctions2_function.function', 'cached'),
    deployed('module.desk.google_cloudfunctions2_function.worker', 'desk-worker'),
  ];
  assert.deepEqual(await read(state), {
    cached: { secret_versions: 'of cached' },
    plain: {},
    _desk: { secret_versions: 'of desk-worker' },
  });
  assert.match([...notes].join(), /rotated secret of cached would go unnoticed/);
});
