/** Tests the checks that `deploy` makes before an apply, against the fake Google APIs. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { GoogleProject } from '../../../src/deploy/google/google-project.ts';
import { planPausedQueues } from '../../../src/deploy/plan/paused-queues.ts';
import { runPreflight } from '../../../src/deploy/preflight/preflight.ts';
import { loadConfig } from '../../../src/config/index.ts';
import { failure } from '../google/call.ts';
import { enforceRoles } from '../google/deployer-roles.ts';
import { googleApis, needsGcloud } from '../google/server.ts';
import { addSecret } from './own-resources.ts';
import { userProject } from './without-readers.ts';

const P = 'projects/demo-project';
const PLACE = { project: 'demo-project', region: 'europe-west1' };
const CONFIG = `database: { name: mine, existing: true }
topics: { orders: { existing: true } }
stores: { postgres: { secret: database-url, migrate: false }, redis: { secret: redis-url }, network: shop }
desk: true
functions: { once: { kind: dedup, from: orders, to: unique } }
`;

async function open(t: TestContext, ...options: Parameters<typeof googleApis>) {
  const apis = await googleApis(...options);
  t.after(async () => apis.close());
  const { origin } = new URL(apis.environment['GOOGLE_PUBSUB_CUSTOM_ENDPOINT']!);
  const google = new GoogleProject(
    PLACE.project,
    {
      getToken: async () => 'made-up-token',
      customEndpoint: (api, version) => `${origin}/${api}/${version}/`,
    },
    { sleep: async () => {} },
  );
  const warningsFor = async (config: string): Promise<string> => {
    const file = join(apis.environment['HOME']!, 'shop.yaml');
    writeFileSync(file, config);
    return (await runPreflight(google, { ...loadConfig(file), ...PLACE })).join('\n');
  };
  return { ...apis, google, warningsFor };
}

for (const [tool, route, options] of [
  ['Terraform', {}, {}],
  ['gcloud', { with: 'gcloud' }, needsGcloud],
] as const) {
  test(`deploy with ${tool} reports every unusable resource in one run`, options, async (t) => {
    const { resources, environment, strays } = await open(t);
    const project = await userProject(environment);
    t.after(async () => project.close());
    resources.set(`firestore/${P}/databases/mine`, { type: 'DATASTORE_MODE' });
    addSecret(resources, 'database-url', []);
    const { code, output } = await project.deploy(
      `${CONFIG}project: demo-project\nregion: europe-west1\nalerts: false`,
      {
        ...route,
        yes: true,
      },
    );
    assert.deepEqual([code, strays], [1, []]);
    assert.deepEqual(output.match(/(?<=yaml:)\d[^.,]+/g), [
      '1: the database "mine" is in Datastore mode',
      '2: the topic "orders" does not exist in demo-project',
      '3: the secret "database-url" has no version',
      '3: the secret "redis-url" does not exist in demo-project',
      '3: the network "shop" does not exist in demo-project',
      '3: the subnetwork "shop" of europe-west1 does not exist in demo-project',
    ]);
  });
}

test('a missing serviceAccount gives a warning', async (t) => {
  const { resources, warningsFor } = await open(t);
  const email = 'shop@demo-project.iam.gserviceaccount.com';
  const config = `serviceAccount: ${email}\nsubscribers: { billing: { topic: orders } }`;
  assert.match(await warningsFor(config), /warning: the account "shop@\S+ does not exist/);
  resources.set(`iam/${P}/serviceAccounts/${email}`, { email });
  assert.equal(await warningsFor(config), '');
});

test('a usable project has no warnings until the latest version of a secret is disabled', async (t) => {
  const { resources, warningsFor } = await open(t);
  resources.set(`firestore/${P}/databases/mine`, { type: 'FIRESTORE_NATIVE' });
  resources.set(`pubsub/${P}/topics/orders`, {});
  for (const id of ['database-url', 'redis-url']) addSecret(resources, id);
  const config = CONFIG.replace('shop', 'default');
  assert.equal(await warningsFor(config), '');
  addSecret(resources, 'redis-url', ['ENABLED', 'DISABLED']);
  await assert.rejects(warningsFor(config), /"redis-url" has a disabled latest version/);
});

test('a resource that nothing deployed uses gives only a warning', async (t) => {
  const { resources, warningsFor } = await open(t);
  addSecret(resources, 'url', []);
  const config =
    'topics: { orders: { existing: true } }\nstores: { postgres: { secret: url }, network: shop }\ndesk: false';
  assert.match(await warningsFor(config), /warning: the topic.*warning: the secret.*warning: the network/s);
});

const FOREIGN = 'topics: { orders: { project: shop-core } }\nsubscribers: { trail: { topic: orders } }';
const FOREIGN_TOPIC = 'projects/shop-core/topics/orders';

test("another project's topic must exist in that project", async (t) => {
  const { resources, warningsFor } = await open(t);
  resources.set('cloudresourcemanager/projects/shop-core', {});
  await assert.rejects(warningsFor(FOREIGN), /yaml:1: the topic "orders" of shop-core does not exist/);
  resources.set(`pubsub/${FOREIGN_TOPIC}`, {});
  assert.equal(await warningsFor(FOREIGN), '');
});

test("only a new subscription needs a permission on another project's topic", async (t) => {
  const { resources, warningsFor } = await open(t, ({ path }) => {
    if (path === FOREIGN_TOPIC) return failure(403, 'PERMISSION_DENIED', 'Denied.');
    return path === `${FOREIGN_TOPIC}:testIamPermissions` ? [200, {}] : undefined;
  });
  await assert.rejects(warningsFor(FOREIGN), /may not attach a subscription.*roles\/pubsub.subscriber/s);
  resources.set(`pubsub/${P}/subscriptions/trail`, { topic: FOREIGN_TOPIC });
  assert.equal(await warningsFor(FOREIGN), '');
});

test('a denied read gives only a warning', async (t) => {
  const { warningsFor } = await open(t, () => failure(403, 'PERMISSION_DENIED', 'Denied.'));
  assert.equal((await warningsFor(CONFIG)).match(/warning: cannot check .*Denied/g)?.length, 8);
});

test('a disabled API gives only a warning, unless a service needs a secret', async (t) => {
  const { warningsFor } = await open(t, () => [
    403,
    { error: { details: [{ reason: 'SERVICE_DISABLED' }] } },
  ]);
  const stores = 'stores: { postgres: { secret: url }, network: shop }';
  assert.match(await warningsFor(stores), /"shop" may not exist, because compute.googleapis.com is disabled/);
  await assert.rejects(
    warningsFor(`${stores}\nservices: { api: { command: node a.mjs } }`),
    /\d: the secret "url" may not exist/,
  );
});

test('the warning about permissions names only those that the config file needs', async (t) => {
  const { warningsFor } = await open(t, ({ path, body }) => {
    if (!path.endsWith(':testIamPermissions')) return undefined;
    return [
      200,
      { permissions: (body['permissions'] as string[]).filter((each) => !/^(pubsub|redis)/.test(each)) },
    ];
  });
  assert.match(
    await warningsFor('subscribers: { billing: { topic: orders } }'),
    /may need: pubsub.topics.setIamPolicy\. /,
  );
});

test('the warning about permissions names the one that alerts on log entries need', async (t) => {
  const { warningsFor } = await open(
    t,
    enforceRoles(['pubsub.admin', 'datastore.owner', 'monitoring.editor']),
  );
  assert.match(
    await warningsFor('functions: { unique: { kind: dedup, from: orders, to: sales } }'),
    /may need: logging.notificationRules.create\. /,
  );
});

test("Desk's pages give a warning only outside an organization or for a Gmail address", async (t) => {
  const { resources, warningsFor } = await open(t);
  const config = 'desk: { users: [on-call@example.com] }\nsubscribers: { billing: { topic: orders } }';
  resources.set(`cloudresourcemanager/${P}`, {});
  assert.match(await warningsFor(config), /not in an organization/);
  resources.set(`cloudresourcemanager/${P}`, { parent: { type: 'folder', id: '1' } });
  assert.equal(await warningsFor(config), '');
  assert.match(await warningsFor(config.replace('example', 'gmail')), /on-call@gmail.com cannot sign in/);
});

test('a dispatch rule gives a warning only if it is the first to match the tasks', async (t) => {
  const { resources, warningsFor } = await open(t);
  const all = { domain: '*', path: '/*', service: 'web' };
  for (const [isRerouted, ...dispatchRules] of [
    [true, all],
    [true, { ...all, domain: '*.appspot.com' }],
    [false, { ...all, domain: 'example.com' }, { ...all, path: '/api/*' }],
    [false, { path: '/republish', service: 'republisher' }, all],
  ] as const) {
    const app = {
      locationId: 'europe-west',
      defaultHostname: 'demo-project.ew.r.appspot.com',
      dispatchRules,
    };
    resources.set('appengine/apps/demo-project', app);
    const warnings = await warningsFor('subscribers: { billing: { topic: orders, later: true } }');
    assert.match(warnings, isRerouted ? /dispatch rule .* to the service "web"/ : /^$/);
  }
});

test('a Cloud SQL instance must exist in its region and have an address', async (t) => {
  const { resources, warningsFor } = await open(t);
  addSecret(resources, 'url');
  const config = `stores: { postgres: { secret: url, instance: "demo-project:europe-west1:main" } }
services: { api: { command: node api.mts, public: true } }`;
  await assert.rejects(warningsFor(config), /instance "main" does not exist/);
  const settings = { ipConfiguration: { ipv4Enabled: false } };
  resources.set(`sqladmin/${P}/instances/main`, { region: 'europe-west1', settings });
  await assert.rejects(warningsFor(config.replace('west1', 'west4')), /is not in europe-west4/);
  assert.match(await warningsFor(config), /has no public address/);
});

test('only a queue that --destroy paused is resumed', async (t) => {
  const { resources, google } = await open(t);
  const changes = Object.entries({ delay: 99, wake: 8 }).map(([address, maxDoublings]) => {
    const id = `${P}/locations/europe-west1/queues/${address}`;
    resources.set(`cloudtasks/${id}`, { name: id, state: 'PAUSED', retryConfig: { maxDoublings } });
    return { address, type: 'google_cloud_tasks_queue', change: { actions: ['update'], before: { id } } };
  });
  const states = () =>
    changes.map(({ change }) => resources.get(`cloudtasks/${change.before.id}`)?.['state']);
  const queues = await planPausedQueues(google, { resource_changes: changes });
  assert.match(queues.notes.join(), /delay.*will be resumed.*wake stays paused/);
  assert.deepEqual(states(), ['PAUSED', 'PAUSED']);
  await queues.resume();
  assert.deepEqual(states(), ['RUNNING', 'PAUSED']);
});
