/** The config files that every run of the agreement check includes, whatever its sample of the generated files. */
import { SERVICE_KEYS } from 'pubsub-guarantees/internal/config';
import { toFile } from './generate-config-files.ts';

/** Returns files on both sides of the checks that need more than a plain pattern: `firstOf`, constants and lists. */
export const structuredValueFiles = (): string[] => [
  ...[
    { firstOf: ['body:/id', 'orderingKey'] },
    { firstOf: ['body:/id', 'body:id'] },
    { firstOf: ['body:/id'] },
    { firstOf: ['body:/id', 'value:a'] },
    ['value:a', 'body:/id'],
    ['value:a', 'value:b'],
  ].map((selector) => toFile([{ kind: 'dedup', settings: { 'select.dedupId': selector } }])),
  ...[
    ['body:/index', 'value:0'],
    ['body:/index', 'value:1'],
    ['value:0', 'body:/index'],
  ].map((firstOf) => toFile([{ kind: 'fifo', settings: { 'select.sequence': { firstOf } } }])),
  ...['value:5m', 'value:soon'].map((fallback) =>
    toFile([{ kind: 'delay', settings: { 'select.delay': { firstOf: ['body:/wait', fallback] } } }]),
  ),
  ...[
    { once: {} },
    { once: { retention: '11d' }, retry: { after: ['9d', '1d'] } },
    { once: { retention: '11d' }, retry: { after: ['9d', '1d', '1s'] } },
    { once: {}, retry: { after: ['4d', '4d'] } },
    { retry: { after: ['30d', '30d'] } },
    { retry: { after: ['1s', '31d'] } },
  ].map((settings) => toFile([{ kind: 'subscriber', settings }])),
];

/** Returns files with valid and invalid forms of the section `stores`. */
export const storeFiles = (): string[] => [
  ...[
    {},
    { postgres: {} },
    { postgres: { secret: 'url' } },
    { postgres: { secret: 'url' }, network: 'shop', subnetwork: 'west' },
    { postgres: { secret: 'url' }, subnetwork: 'west' },
    { postgres: { secret: 'postgresql://host/shop' } },
    { postgres: { create: true } },
    { postgres: { create: true }, network: 'shop' },
    { postgres: { create: true, secret: 'url' }, network: 'shop' },
    { postgres: { create: {} } },
    { postgres: { create: { tier: 'db-g1-small', standby: false } }, network: 'shop' },
    { postgres: { create: { tier: 'small' } }, network: 'shop' },
    { postgres: { create: {}, instance: 'my-shop:europe-west1:main' }, network: 'shop' },
    { postgres: { secret: 'url', instance: 'main' } },
    { postgres: { secret: 'url', migrate: 'node a.ts && node b.ts' } },
    ...['my-networks', 'My Networks'].map((hostProject) => ({
      postgres: { secret: 'url' },
      network: 'shop',
      hostProject,
    })),
    { postgres: { secret: 'url' }, hostProject: 'my-networks' },
    { postgres: { create: true }, network: 'shop', hostProject: 'my-networks' },
  ].map((stores) => toFile([{ kind: 'dedup', settings: { store: 'postgres' } }], stores)),
  ...[
    ...[undefined, 0, 1.5, '2', 300, 301].map((memoryGb) => ({ redis: { create: { memoryGb } } })),
    { redis: { secret: 'url', allowEviction: true } },
    { redis: { create: {} }, hostProject: 'my-networks' },
  ].map((stores) =>
    toFile([{ kind: 'dedup', settings: { store: 'redis' } }], { ...stores, network: 'shop' }),
  ),
  ...[{ inbox: true }, { inbox: false, store: 'firestore' }, { once: true, store: 'redis' }].map((settings) =>
    toFile([{ kind: 'subscriber', settings }]),
  ),
];

/** Returns files with valid and invalid values for a function's memory, retention and ingress. */
export const functionFiles = (): string[] => [
  ...[
    ...['512Mi', '4Gi', '3Gi', '1024'].map((memory) => ({ memory })),
    ...['6d', '7d'].map((retention) => ({ 'env.DEDUP_RETENTION': retention })),
  ].map((settings) => toFile([{ kind: 'dedup', settings }])),
  ...['internal', 'internal-and-cloud-load-balancing', 'all', true].map((ingress) =>
    JSON.stringify({ ...JSON.parse(toFile([{ kind: 'delay', settings: {} }])), ingress }),
  ),
];

/** Returns files in which a consumer keeps a function's order, loses it, or waits for a skipped number. */
export const chainFiles = (): string[] => [
  ...[{}, { 'env.ORDER_ON_GAP': 'skip' }, { 'env.ORDER_ON_POISON': 'skip' }].map((settings) =>
    toFile([
      { kind: 'fifo', settings },
      { kind: 'subscriber', settings: { inOrder: true } },
    ]),
  ),
  ...[{}, { latest: { key: 'body:/id', version: 'body:/version' } }].map((settings) =>
    toFile([
      { kind: 'fifo', settings: {} },
      { kind: 'dedup', settings },
    ]),
  ),
  ...[{}, { 'env.ORDER_ON_GAP': 'skip' }].map((settings) =>
    toFile([
      { kind: 'fifo', settings: { 'env.ORDER_ON_POISON': 'skip' } },
      { kind: 'fifo', settings },
    ]),
  ),
  toFile([
    { kind: 'pipeline', settings: {} },
    { kind: 'delay', settings: {} },
  ]),
];

/** Returns files on both sides of each rule for a function's `orderingKeys`. */
export function orderingKeyFiles(): string[] {
  const settings = { orderingKeys: true };
  const ordered = { kind: 'dedup', settings } as const;
  const plain = { kind: 'dedup', settings: {} } as const;
  return [
    toFile([{ kind: 'delay', settings }]),
    toFile([{ kind: 'dedup', settings: { ...settings, latest: { key: 'body:/id', version: 'body:/v' } } }]),
    toFile([ordered, plain]),
    toFile([plain, ordered]),
    toFile([{ kind: 'fifo', settings: {} }, ordered]),
    toFile([ordered, { kind: 'subscriber', settings }]),
    toFile([ordered, { kind: 'subscriber', settings: {} }]),
  ];
}

const SUBSCRIBERS = { one: { topic: 'topic-0', later: true }, two: { topic: 'topic-0', later: false } };

/** Returns files with each key of `services`, `build` and `desk`, and with each way to break a rule across their keys. */
export function serviceFiles(): string[] {
  const api = (keys: object) => ({ services: { api: { command: 'node api.mts', ...keys } } });
  const named = (name: string) => ({ services: { [name]: { command: 'node api.mts' } } });
  const stores = { postgres: { secret: 'url' } };
  return [
    ...[
      ...Object.keys(SERVICE_KEYS).map((key) => ({ [key]: ' invalid' })),
      { command: undefined },
      { command: 'node api.mts && echo' },
      { port: 8080 },
      { image: 'registry.example/api:1', memory: '2Gi', maxInstances: 1 },
      ...[['one'], ['two'], ['six'], ['one', 'one']].map((subscribers) => ({ subscribers })),
      { subscribers: ['two'], alwaysOn: true, public: true },
      { subscribers: ['one'], public: true },
      { subscribers: ['one'], public: true, mount: '/a/b' },
      { mount: '/pubsub', alwaysOn: true },
      { alwaysOn: true },
      { alwaysOn: true, maxInstances: 2 },
      {
        env: { TEXT: '', COUNT: 1.5, FLAG: false, KEY: { secret: 'key' }, DATABASE_URL: 'url', OTEL_X: 'a' },
      },
      ...[null, ['a'], {}, { secret: 'a/b' }, { secret: 'a', version: 1 }].map((KEY) => ({ env: { KEY } })),
      ...['PORT', 'K_X', 'PUBSUB_EMULATOR_HOST', '1A', '*'].map((name) => ({ env: { [name]: 'a' } })),
    ].map(api),
    ...[
      { command: 'a && b', env: { A: 1, B: '' } },
      { command: '' },
      { env: { '1A': 'a' } },
      { env: { A: { secret: 'key' } } },
    ].map((build) => ({ ...api({ dev: 'tsx api.mts' }), build })),
    { ...api({ env: { DATABASE_URL: 'url' } }), stores },
    ...[{ orderingKeys: true }, { retry: { after: ['1m'] } }].map((keys) => ({
      ...api({ subscribers: ['one'] }),
      subscribers: { one: { topic: 'topic-0', ...keys } },
    })),
    ...['one', 'google', 'desk-view', 'Api'].map(named),
    { ...named('six'), functions: { six: { kind: 'dedup', from: 'aaa', to: 'bbb' } } },
    {
      services: { api: { command: 'a', subscribers: ['one'] }, web: { command: 'a', subscribers: ['one'] } },
    },
    ...[true, {}, { users: [] }, { users: ['ana@example.com'] }, { users: ['user:ana@example.com'] }].map(
      (desk) => ({ desk }),
    ),
  ].map((sections) =>
    JSON.stringify({ project: 'my-shop', region: 'europe-west1', subscribers: SUBSCRIBERS, ...sections }),
  );
}

/** Returns files on both sides of each rule for a service with `url`. */
export function proxyFiles(): string[] {
  const fileWith = (service: object, subscriber: object = { later: true }): string =>
    JSON.stringify({
      project: 'my-shop',
      region: 'europe-west1',
      stores: { postgres: { secret: 'url' } },
      subscribers: { one: { topic: 'topic-0', ...subscriber } },
      services: {
        api: { url: 'https://api-v2-1.europe-west1.run.app/?a=b', subscribers: ['one'], ...service },
      },
    });
  return [
    ...[
      {
        dev: 'http://[::1]:80/?a=b&c',
        public: false,
        env: { HANDLER_TIMEOUT: '560s', ORDER_START: 0, CONCURRENCY: 1 },
      },
      { url: { secret: 'a' }, alwaysOn: true, env: { HANDLER_TIMEOUT: '59m', NODE_OPTIONS: '--trace-gc' } },
      ...[{}, 'https://api-1.europe-west1.run.app', 'https://API-a1b2c3d4e5-ew.a.run.app/'].map((url) => ({
        url,
      })),
      { url: undefined, command: 'a', dev: 'http://localhost/?a' },
      { dev: 'http://localhost.example' },
      { command: 'a' },
      { image: 'registry.example/api' },
      { mount: '/a' },
      { public: true, alwaysOn: true },
      { subscribers: [] },
      { alwaysOn: true, env: { HANDLER_TIMEOUT: '1h' } },
      ...[
        { HANDLER_TIMEOUT: '561s' },
        { CONCURRENCY: 0 },
        ...['none', 'a b', { secret: 'a' }].map((TOKEN_AUDIENCE) => ({ TOKEN_AUDIENCE })),
        { ORDER_START: { secret: 'a' } },
        { PUSH_URL: 'a' },
      ].map((env) => ({ env })),
    ].map((service) => fileWith(service)),
    ...[
      {},
      { orderingKeys: true },
      { later: true, inbox: true },
      { later: true, once: true, store: 'postgres' },
    ].map((subscriber) => fileWith({}, subscriber)),
  ];
}

/** Returns valid and invalid uses of `deployment`, a topic's `project` and a subscriber's `subscription`. */
export function sharingFiles(): string[] {
  const topics = { aaa: { project: 'shop-core' } };
  const deployment = 'billing';
  return [
    { deployment: 'a'.repeat(19) },
    { deployment, database: { existing: true } },
    { deployment, database: { existing: true, prefix: 'billing' }, republisher: { platform: 'cloud-run' } },
    ...[0, 20].map((maxInstances) => ({ republisher: { queues: 3, maxInstances } })),
    { deployment, services: { 'republisher-billing': { command: 'a' } } },
    { topics: { aaa: { project: 'shop-core', existing: false } } },
    ...[
      { kind: 'fifo', from: 'aaa', to: 'bbb' },
      { kind: 'pipeline', from: 'aaa', to: 'bbb' },
      { kind: 'dedup', from: 'bbb', to: 'aaa' },
    ].map((six) => ({ topics, functions: { six } })),
    ...[{}, { OUTBOX: 'off' }, { OUTBOX_SHARDS: 4, OUTBOX_RETENTION: '9d' }].map((env) => ({
      topics: { aaa: { outbox: true } },
      functions: { six: { kind: 'fifo', from: 'aaa', to: 'bbb', env } },
    })),
    ...[{ bbb: { outbox: true } }, { aaa: { outbox: true, project: 'shop-core' } }].map((outboxTopics) => ({
      topics: outboxTopics,
      functions: { six: { kind: 'dedup', from: 'aaa', to: 'bbb' } },
    })),
    ...['shop', 'guarantees-app'].map((id) => ({
      topics: { aaa: { publishers: [`${id}@my-shop.iam.gserviceaccount.com`] } },
    })),
    ...['one.once', 'Google', 'one-dead-letters-store'].map((name) => ({
      desk: false,
      subscribers: { one: { topic: 'aaa' }, [name]: { topic: 'aaa' } },
    })),
    ...[true, false].map((desk) => ({
      desk,
      subscribers: { one: { topic: 'aaa', subscription: 'one-dead-letters-store' } },
    })),
    ...['two', 'two-return', 'google'].map((subscription) => ({
      subscribers: { one: { topic: 'aaa', subscription }, two: { topic: 'aaa' } },
    })),
  ].map((sections) =>
    JSON.stringify({ project: 'my-shop', region: 'europe-west1', subscribers: SUBSCRIBERS, ...sections }),
  );
}
