/** Deploys each form of Postgres and Redis with Google's provider, or the real gcloud, and fake Google APIs. */
import assert from 'node:assert/strict';
import { globSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { fullOnly } from 'pubsub-guarantees/src/fixtures/depth.ts';
import { deriveTopology, loadConfig } from '../../../src/config/index.ts';
import { addNetwork, addSecret } from '../deploy-command/own-resources.ts';
import type { UserProject } from '../deploy-command/user-project.ts';
import { userProject } from '../deploy-command/without-readers.ts';
import type { Resources } from '../google/cloud.ts';
import { googleApis, needsGcloud, needsProvider } from '../google/server.ts';
import { listOf, objectOf, textOf } from '../module.ts';

const PLACE = 'project: demo-project\nregion: europe-west1\nalerts: false\n';
const SUBSCRIBERS = `subscribers:
  billing: { topic: orders, inbox: true, store: postgres }
  analytics: { topic: orders, once: true, store: redis }
`;
const FUNCTIONS = `desk: true
functions:
  on-postgres: { kind: dedup, from: sales, to: unique, store: postgres }
  on-redis: { kind: dedup, from: sales, to: unique, store: redis }
  on-firestore: { kind: dedup, from: sales, to: unique }
`;
const SECRETS = 'postgres: { secret: database-url, migrate: false }, redis: { secret: redis-url }';

const SECRETS_PATH = 'secretmanager/projects/demo-project/secrets';
const SQL_INSTANCE = 'sqladmin/projects/demo-project/instances/guarantees';
const REDIS_INSTANCE = 'redis/projects/demo-project/locations/europe-west1/instances/guarantees';
const YES = { yes: true } as const;
const DESTROY = { destroy: true, input: 'demo-project\n' } as const;

/** Opens a project that has the secrets database-url and redis-url, the network `shop` and the account `app`. */
async function open(t: TestContext, route: Readonly<{ with?: 'gcloud' }> = {}) {
  const apis = await googleApis();
  const project = await userProject(apis.environment, { sleep: '#!/bin/sh\n' });
  t.after(async () => Promise.all([project.close(), apis.close()]));
  for (const id of ['database-url', 'redis-url']) addSecret(apis.resources, id);
  addNetwork(apis.resources, 'shop', ['shop', 'west']);
  const account = 'projects/demo-project/serviceAccounts/app@demo-project.iam.gserviceaccount.com';
  apis.resources.set(`iam/${account}`, { name: account });
  const run = async (expected: number, ...[config, options]: Parameters<UserProject['deploy']>) => {
    const { code, output } = await project.deploy(config, { ...route, ...options });
    assert.equal(code, expected, output.slice(-5000));
    assert.deepEqual(apis.strays, []);
    assert.doesNotMatch(output, /(postgres(ql)?|rediss?):\/\//);
    return output;
  };
  return { ...apis, folder: project.folder, run };
}

/** Returns the accounts that may read each secret, without their domain. */
const readersOf = (resources: Resources): Record<string, readonly string[]> =>
  Object.fromEntries(
    [...resources].flatMap(([key, policy]) => {
      const secret = /^secretmanager\/.*\/([^/]+):policy$/.exec(key)?.[1];
      const accounts = JSON.stringify(policy).match(/(?<=serviceAccount:)[^@]+/g);
      return secret === undefined || accounts === null ? [] : [[secret, accounts.toSorted()]];
    }),
  );

/** Returns a deployed function's store, secrets and network as words. */
function connectionOf(resources: Resources, name: string): string {
  const key = `cloudfunctions/projects/demo-project/locations/europe-west1/functions/${name}`;
  const service = objectOf(resources.get(key)?.['serviceConfig']);
  return [
    textOf(objectOf(service['environmentVariables'])['DEDUP_STORE']),
    ...[...listOf(service['secretEnvironmentVariables']), ...listOf(service['secretVolumes'])]
      .map(objectOf)
      .map((each) => `${textOf(each['key'] ?? each['mountPath'])}=${textOf(each['secret'])}`)
      .toSorted(),
    ...listOf(service['directVpcNetworkInterface'])
      .map(objectOf)
      .map((each) => `${textOf(each['network'])}:${textOf(each['subnetwork'])}`),
  ]
    .filter(Boolean)
    .join(' ');
}

function assertUsesSecrets(resources: Resources, app: readonly string[]): void {
  assert.deepEqual(readersOf(resources), {
    'database-url': ['desk-worker', ...app, 'on-postgres-run'],
    'redis-url': ['desk-worker', 'on-redis-run'],
  });
  assert.deepEqual(
    ['on-postgres', 'on-redis', 'on-firestore', 'desk-worker'].map((name) => connectionOf(resources, name)),
    [
      'postgres POSTGRES_URL=database-url',
      'redis REDIS_URL=redis-url',
      '',
      'DATABASE_URL=database-url POSTGRES_URL=database-url REDIS_URL=redis-url',
    ],
  );
}

const describedStores = (folder: string): unknown => {
  const file = join(folder, '.pubsub-guarantees/deploy/pubsub-guarantees/guarantees.json');
  return (JSON.parse(readFileSync(file, 'utf8')) as { stores: unknown }).stores;
};

/** Checks that the password of the created Postgres instance is only in files that other users cannot read. */
function assertPasswordIsPrivate(resources: Resources, folder: string, output: string): void {
  const password = textOf(resources.get(`${SQL_INSTANCE}/users/functions`)?.['password']);
  assert.match(password, /^[0-9a-f-]{36}$/);
  assert.ok(!output.includes(password));
  const files = globSync(['*.tfstate*', '.pubsub-guarantees/deploy/*/{*.json,terraform*/*.*}'], {
    cwd: folder,
  });
  const holders = files.filter((file) => readFileSync(join(folder, file)).includes(password));
  assert.ok(holders.includes('pubsub-guarantees.tfstate'));
  for (const file of holders) {
    assert.match(file, /\.tfstate/);
    assert.equal(statSync(join(folder, file)).mode & 0o077, 0, file);
  }
}

describe('deploy connects or creates Postgres and Redis with Terraform', {
  ...needsProvider,
  concurrency: true,
}, () => {
  test('subscribers get a created Postgres and an existing Redis, and a second plan is empty', async (t) => {
    const { run, resources, folder } = await open(t);
    const config = `${PLACE}serviceAccount: app@demo-project.iam.gserviceaccount.com
stores: { postgres: { create: true, migrate: false }, redis: { secret: redis-url }, network: shop }
${SUBSCRIBERS}`;
    assert.match(
      await run(1, config.replace('redis-url', 'redis-uri'), YES),
      /yaml:5: the secret "redis-uri" does not exist/,
    );

    const output = await run(0, config, YES);
    const settings = JSON.parse(/PUBSUB_GUARANTEES='(.*)'/.exec(output)?.[1] ?? '') as { version: number };
    const { app } = deriveTopology(loadConfig(join(folder, 'pubsub-guarantees.yaml')));
    assert.deepEqual(settings, JSON.parse(JSON.stringify(app)));
    assert.equal(settings.version, 2);
    assert.deepEqual(output.match(/\S+:latest/g), [
      '/etc/postgres/ca.pem=guarantees-postgres-ca:latest',
      'DATABASE_URL=guarantees-postgres-url:latest',
      'REDIS_URL=redis-url:latest',
    ]);
    assert.match(output, /--secret=guarantees-postgres-url.*pubsub-guarantees migrate/s);
    assert.deepEqual(readersOf(resources), {
      'guarantees-postgres-ca': ['app'],
      'guarantees-postgres-url': ['app'],
      'redis-url': ['app'],
    });
    assert.deepEqual(describedStores(folder), { postgres: {}, redis: {} });
    assert.match(await run(0, config, { dryRun: true }), /No changes\./);
    assertPasswordIsPrivate(resources, folder, output);
  });

  test('functions and Desk get existing public instances, which --destroy keeps', fullOnly, async (t) => {
    const { run, resources } = await open(t);
    const billing = 'subscribers:\n  billing: { topic: orders, once: true, store: postgres }\n';
    const config = `${PLACE}stores: { ${SECRETS} }\n${FUNCTIONS}${billing}`;
    await run(0, config, YES);
    assertUsesSecrets(resources, ['guarantees-app']);
    assert.match(await run(0, config, { dryRun: true }), /No changes\./);

    const changed = config
      .replace('once: true', 'inbox: true')
      .replace(', store: redis', '')
      .replace('secret: redis-url', 'secret: database-url');
    assert.match(
      await run(1, changed, YES),
      /redis changes from the secret "redis-url".*"on-redis" changes its store from redis to firestore.*"billing" changes from `once` to `inbox`/s,
    );
    assert.match(await run(0, config, DESTROY), /Kept:.*your postgres instance .* the secret database-url/s);
    assert.ok(resources.has(`${SECRETS_PATH}/database-url`));
    assert.deepEqual(readersOf(resources), {});
  });

  test(
    'created instances are deleted only by --retire or --destroy, which list them',
    fullOnly,
    async (t) => {
      const { run, resources, folder } = await open(t);
      const config = `${PLACE}stores: { postgres: { create: true, migrate: false }, redis: { create: true }, network: shop, subnetwork: west }
${FUNCTIONS}${SUBSCRIBERS}`;
      const output = await run(0, config, YES);
      assert.match(output, /NODE_EXTRA_CA_CERTS=\/etc\/redis\/ca\.pem/);
      const [onPostgres, onRedis] = ['postgres', 'redis'].map((store) => [
        'desk-worker',
        'guarantees-app',
        `on-${store}-run`,
      ]);
      assert.deepEqual(readersOf(resources), {
        'guarantees-postgres-ca': onPostgres,
        'guarantees-postgres-url': onPostgres,
        'guarantees-redis-ca': onRedis,
        'guarantees-redis-url': onRedis,
      });
      assert.equal(
        connectionOf(resources, 'on-redis'),
        'redis /etc/redis=guarantees-redis-ca REDIS_URL=guarantees-redis-url shop:west',
      );
      assert.match(connectionOf(resources, 'desk-worker'), /^\/etc\/postgres=\S+ \/etc\/redis=.* shop:west$/);
      assert.match(await run(0, config, { dryRun: true }), /No changes\./);

      const moved = config.replace(
        'postgres: { create: true, migrate: false }',
        'postgres: { secret: database-url, migrate: false }',
      );
      const stopped = await run(1, moved, YES);
      assert.match(stopped, /is destroyed: it holds .* any tables of your own.*--retire stores\/postgres/s);
      assertPasswordIsPrivate(resources, folder, output + stopped);
      await run(0, moved, { ...YES, retire: ['stores/postgres'] });
      assert.deepEqual([resources.has(SQL_INSTANCE), resources.has(REDIS_INSTANCE)], [false, true]);
      assert.equal(connectionOf(resources, 'on-postgres'), 'postgres POSTGRES_URL=database-url shop:west');

      assert.match(
        await run(0, moved, DESTROY),
        /Lost for good:.*Redis instance guarantees: .*Also deleted:/s,
      );
      assert.ok(!resources.has(REDIS_INSTANCE));
    },
  );

  test("a created Postgres uses the network's own private services access", fullOnly, async (t) => {
    const { run, resources, calls, folder } = await open(t);
    resources.set('servicenetworking/services/servicenetworking.googleapis.com/connections/mine', {
      reservedPeeringRanges: ['my-range'],
    });
    const config = `${PLACE}stores: { postgres: { create: true, migrate: false }, network: shop }\ntopics: { orders: {} }\n`;
    await run(0, config, YES);
    assert.ok(!calls.some(({ api, method }) => /compute|servicenetworking/.test(api) && method !== 'GET'));

    const listing = await run(0, config, { destroy: true, dryRun: true });
    assert.match(listing, /Lost for good:.*Cloud SQL instance guarantees: .*Also deleted:/s);
    assertPasswordIsPrivate(resources, folder, listing);
    await run(0, config, DESTROY);
    assert.deepEqual(
      [...resources.keys()].filter((key) => /^sqladmin|guarantees-postgres/.test(key)),
      [],
    );
  });
});

test('deploy --with gcloud connects existing instances, and stops if a store changes', {
  skip: needsGcloud.skip || fullOnly.skip,
}, async (t) => {
  const { run, resources, folder } = await open(t, { with: 'gcloud' });
  const config = `${PLACE}stores: { ${SECRETS} }\n${FUNCTIONS}`;
  assert.match(await run(0, config, YES), /DATABASE_URL=database-url:latest.*pubsub-guarantees migrate/s);
  assertUsesSecrets(resources, []);
  assert.deepEqual(describedStores(folder), { postgres: {}, redis: {} });

  const changed = config
    .replace(', store: postgres', '')
    .replace('secret: redis-url', 'secret: database-url');
  assert.match(
    await run(1, changed, YES),
    /redis changes from the secret "redis-url".*"on-postgres" changes its store from postgres to firestore/s,
  );
});
