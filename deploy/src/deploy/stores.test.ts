/**
 * Tests the checks of `deploy` for Postgres and Redis. deploy/checks/src/stack/deploy-stores.check.ts runs the whole
 * command.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { gcloudArguments } from './gcloud/gcloud-arguments.ts';
import { load } from '../config/config-fixture.ts';
import { deployedLayout } from './gcloud/gcloud-inventory.ts';
import { runDeploy } from './index.ts';
import { requireNoLoss } from './loss-refusal.ts';
import { compareLayouts, type DeploymentLayout } from './losses.ts';
import { resourceChecks } from './preflight/preflight-resources.ts';
import { describeConnections, describeStores, storePrerequisites } from './stores.ts';

const EMPTY: DeploymentLayout = {
  project: 'my-shop',
  region: 'europe-west1',
  database: 'records',
  prefix: 'shop',
  republisher: null,
  functions: {},
  subscribers: {},
};

const subscriber = (options: Partial<DeploymentLayout['subscribers'][string]>): DeploymentLayout => ({
  ...EMPTY,
  subscribers: { billing: { topic: 'orders', once: false, inOrder: false, later: false, ...options } },
});
const dedup = (options: Readonly<{ store?: string }>): DeploymentLayout => ({
  ...EMPTY,
  functions: { unique: { kind: 'dedup', from: 'orders', to: 'unique', ...options } },
});
const redis = (secret: string | null): DeploymentLayout => ({ ...EMPTY, stores: { redis: { secret } } });

const ONCE_ON_POSTGRES = subscriber({ once: true, store: 'postgres' });
const INBOX_ON_POSTGRES = subscriber({ inbox: true, store: 'postgres' });

for (const [before, after, name, problem] of [
  [subscriber({ once: true }), ONCE_ON_POSTGRES, 'billing', /its store from firestore to postgres/],
  [subscriber({ store: 'postgres' }), subscriber({}), 'billing', /a running saga could not undo its steps/],
  [ONCE_ON_POSTGRES, INBOX_ON_POSTGRES, 'billing', /from `once` to `inbox`/],
  [INBOX_ON_POSTGRES, ONCE_ON_POSTGRES, 'billing', /from `inbox` to `once`/],
  [dedup({}), dedup({ store: 'redis' }), 'unique', /its store from firestore to redis/],
  [redis('one'), redis('two'), 'stores/redis', /from the secret "one" to the secret "two"/],
  [redis('one'), redis(null), 'stores/redis', /to a new, empty instance/],
] as const) {
  test(`deploy requires --accept ${name} for a change that leaves records behind: ${problem.source}`, () => {
    const losses = compareLayouts(before, after);
    assert.throws(() => requireNoLoss(losses, [name]), problem);
    assert.equal(requireNoLoss(losses, [], [name]).length, 1);
  });
}

test('deploy needs no --accept for a change of the stores that keeps every record', () => {
  for (const [before, after] of [
    [subscriber({ once: true }), subscriber({ inbox: true, store: 'firestore' })],
    [subscriber({ store: 'postgres' }), INBOX_ON_POSTGRES],
    [dedup({}), dedup({ store: 'firestore' })],
    [EMPTY, redis('one')],
    [redis('one'), EMPTY],
  ] as const) {
    assert.deepEqual(compareLayouts(before, after), []);
  }
});

test('deploy --with gcloud passes allowEviction to the functions that use Redis', () => {
  const config = load(
    'functions:\n  one: { kind: dedup, from: raw, to: first, store: redis }\n  two: { kind: dedup, from: raw, to: second }\n' +
      'stores: { redis: { secret: url, allowEviction: true } }\n',
  );
  assert.deepEqual(
    gcloudArguments(config, 'packages').filter((flag) => flag.includes('EVICTION')),
    ['--env=one:REDIS_ALLOW_EVICTION=on'],
  );
});

test('deploy --with gcloud stops before a function loses the certificate of gcloud.sh --redis', () => {
  const desired = { ...dedup({ store: 'redis' }), stores: { redis: { secret: 'guarantees-redis-url' } } };
  const lossesWith = (variables: Readonly<Record<string, string>>) => {
    const deployed = {
      name: 'projects/my-shop/locations/europe-west1/functions/unique',
      buildConfig: { entryPoint: 'dedup' },
      serviceConfig: {
        environmentVariables: { DEDUP_STORE: 'redis', ...variables },
        secretEnvironmentVariables: [{ key: 'REDIS_URL', secret: 'guarantees-redis-url' }],
      },
    };
    const layout = deployedLayout({ functions: [deployed], subscriptions: new Map() }, desired);
    return compareLayouts(layout, desired).map(({ name }) => name);
  };
  assert.deepEqual(lossesWith({}), []);
  assert.deepEqual(lossesWith({ NODE_EXTRA_CA_CERTS: '/etc/redis/ca.pem' }), ['unique']);
});

for (const [route, stores, problem] of [
  ['terraform', 'postgres: {}', /:2: stores\.postgres has no instance to deploy with\. Set `secret`/],
  [
    'gcloud',
    'postgres: { secret: url, migrate: true }',
    /:2: .* cannot run `migrate`\. Deploy with Terraform/,
  ],
  [
    'gcloud',
    'postgres: { secret: url, instance: "my-shop:us-east1:main" }',
    /:2: .* `instance`\. Deploy with Terraform/,
  ],
  [
    'gcloud',
    'redis: { create: false }',
    /:2: stores\.redis has no instance to deploy with\. Set `secret`(?!.*`create)/,
  ],
  ['gcloud', 'redis: { create: true }', /With gcloud, .* replace create with secret/],
  [
    'gcloud',
    'redis: { create: true, secret: url }',
    /Remove create, or remove secret if you deploy with Terraform/,
  ],
  ['gcloud', 'redis: { create: true }, network: shop', /:2: --with gcloud cannot create a redis instance/],
  ['gcloud', 'redis: { create: { memoryGb: 2 } }, network: shop', /cannot create a redis instance/],
  ['terraform', 'redis: { create: { memoryGb: 0.5 } }, network: shop', /memoryGb .* integer from 1 to 300/],
  ['gcloud', 'redis: { secret: url }, network: shop, hostProject: my-networks', /cannot join a Shared VPC/],
  ['terraform', 'redis: { secret: url }, hostProject: my-networks', /no effect without stores\.network/],
  [
    'terraform',
    'redis: { create: {} }, network: shop, hostProject: my-networks',
    /combined with hostProject/,
  ],
] as const) {
  test(`deploy --with ${route} rejects { ${stores} } before it writes anything`, async (t) => {
    const folder = mkdtempSync(join(tmpdir(), 'deploy-stores-'));
    t.after(() => rmSync(folder, { recursive: true }));
    const config = join(folder, 'shop.yaml');
    writeFileSync(
      config,
      `functions: { unique: { kind: dedup, from: sales, to: due } }\nstores: { ${stores} }\n`,
    );
    const doctor = async () => assert.fail('the doctor ran');
    await assert.rejects(runDeploy({ config, with: route, dryRun: false, yes: true, doctor }), problem);
    assert.deepEqual(readdirSync(folder), ['shop.yaml']);
  });
}

test('the steps for an existing Redis mention the network only if the file has none', () => {
  const redis = { secret: 'redis-url' };
  assert.match(storePrerequisites({ stores: { redis } }).join(), /secret redis-url\. .*stores\.network/);
  assert.match(storePrerequisites({ stores: { redis, network: 'default' } }).join(), /secret redis-url\.$/);
});

test('deploy prints how to trust the certificate of a created Redis, and only of a created one', () => {
  const config = { project: 'my-shop', region: 'europe-west1', stores: {} };
  const printed = (secrets) => describeConnections(config, secrets).join('\n');
  assert.match(
    printed({ REDIS_URL: 'url', '/etc/redis/ca.pem': 'ca' }),
    /NODE_EXTRA_CA_CERTS=\/etc\/redis\/ca\.pem.*redisTls/,
  );
  assert.doesNotMatch(printed({ REDIS_URL: 'url' }), /NODE_EXTRA_CA_CERTS/);
});

test("the plan names a created instance's size, and the parts that get no Cloud SQL socket", () => {
  const notes = (postgres: string, rest = '') =>
    describeStores(load(`stores: { network: default, postgres: { ${postgres} } }\n${rest}`)).join('\n');
  assert.match(notes('create: true'), /db-custom-2-7680, with a standby.*\$200 a month/);
  assert.match(notes('create: { tier: db-g1-small, standby: false }'), /db-g1-small, without a standby/);
  const instance = 'instance: "my-shop:us-east1:main"';
  assert.equal(notes(instance), '', "Desk's worker stores dead letters without Postgres");
  assert.match(
    notes(
      instance,
      'desk: { users: [you@example.com] }\nfunctions: { unique: { kind: dedup, from: sales, to: due, store: postgres } }',
    ),
    /:1: warning: the function unique and Desk's pages cannot connect/,
  );
});

test('the plan states the message rate that a created Redis can hold', () => {
  const notes = (redis: string) =>
    describeStores(load(`stores: { network: shop, redis: { ${redis} } }`)).join();
  assert.match(notes('create: true'), /1 GB, enough for about 7 messages a second.*memoryGb/);
  assert.match(notes('create: { memoryGb: 5 }'), /5 GB, enough for about 35 messages a second/);
  assert.equal(notes('secret: url'), '');
});

const SHARED_VPC =
  'project: my-shop\nregion: us-east1\nstores: { network: shared, hostProject: my-networks }';

test("the closing advice names a Shared VPC's host project", () => {
  assert.match(
    describeConnections(load(SHARED_VPC), { REDIS_URL: 'url' }).join(),
    /network shared of the project my-networks,/,
  );
});

test('the preflight looks for a Shared VPC and its subnetwork in the host project', async () => {
  const checks = resourceChecks(load(SHARED_VPC));
  assert.equal(checks.length, 2);
  for (const check of checks)
    assert.match((await check.run({ find: async () => 'missing' })).text, /does not exist in my-networks\./);
});
