import assert from 'node:assert/strict';
import { test } from 'node:test';
import { assertProblems, load } from './config-fixture.ts';
import { checkConfig, deriveTopology } from './index.ts';

const STORES = 'stores: { postgres: {}, redis: {} }\n';
const subscriber = (keys: string): string => `subscribers:\n  billing: { topic: orders, ${keys} }\n`;
const forwarder = (keys: string): string => `functions:\n  unique: { from: orders, to: unique, ${keys} }\n`;

test("a function's store sets DEDUP_STORE, and the function passes its startup checks", async () => {
  for (const [store, expected] of [['firestore'], ['postgres', 'postgres'], ['redis', 'redis']]) {
    const config = load(forwarder(`kind: pipeline, store: ${store}`) + STORES);
    await checkConfig(config);
    assert.equal(deriveTopology(config).functions[0]?.variables['DEDUP_STORE'], expected);
  }
});

test('only allowEviction lets the functions and subscribers use a Redis that evicts', async () => {
  for (const [redis, expected] of [
    ['{ allowEviction: true }', ['on', true]],
    ['{ allowEviction: false }', [undefined, undefined]],
    ['{}', [undefined, undefined]],
  ] as const) {
    const config = load(`${forwarder('kind: dedup, store: redis')}stores: { redis: ${redis} }\n`);
    await checkConfig(config);
    const { functions, app } = deriveTopology(config);
    assert.deepEqual([functions[0]?.variables['REDIS_ALLOW_EVICTION'], app.allowEviction], expected);
  }
});

test('loadConfig accepts inbox with a selector, and latest in a subscriber of any store', () => {
  const keys = 'inbox: true, store: postgres, select: { dedupId: "body:/id" }';
  const { subscribers } = load(
    subscriber(`${keys}, latest: { key: "body:/id", version: "body:/v" }`) + STORES,
  );
  assert.equal(subscribers['billing']?.store, 'postgres');
});

test('loadConfig rejects a store that the file does not declare', async () => {
  await assertProblems(
    `${subscriber('store: postgres')}${forwarder('kind: dedup, store: redis')}`,
    /^2: store of billing is postgres, which the file does not declare\. Add postgres: \{ secret: .* postgres: \{\}/,
    /^4: store of unique is redis, which the file does not declare/,
  );
});

test('loadConfig rejects a store or an inbox that cannot take effect', async () => {
  const latest = 'latest: { key: "body:/id", version: "body:/v" }';
  for (const [text, problem] of [
    [subscriber('inbox: true, once: true'), /^2: inbox of billing cannot be combined with once/],
    [subscriber('inbox: true, store: redis'), /^2: inbox of billing needs transactions/],
    [subscriber('store: redis'), /^2: store of billing has no effect without once/],
    [forwarder('kind: fifo, store: redis'), /^2: store of unique does not apply to the kind fifo/],
    [forwarder(`kind: dedup, store: redis, ${latest}`), /^2: latest of unique needs Firestore/],
  ] as const)
    await assertProblems(text + STORES, problem);
});

test('loadConfig rejects create with a secret or without a network', async () => {
  await assertProblems(
    'stores:\n  postgres: { create: true, secret: url }\n  redis: { create: true }\n',
    /^2: postgres\.create of stores cannot be combined with secret/,
    /^3: redis\.create of stores needs stores\.network/,
  );
});

test('loadConfig rejects a URL in place of a secret ID without printing it', async () => {
  await assertProblems(
    'stores:\n  postgres: { secret: "postgres://me:hunter2@db/shop" }\n',
    /^2: stores\.postgres\.secret is a URL\. Use the ID of a secret that holds the URL, such as shop-database-url$/,
  );
});

test('loadConfig rejects an invalid instance, size or migration', async () => {
  for (const [keys, problem] of [
    ['instance: main', /instance is "main"\. Use a connection name/],
    ['instance: "my-shop:europe-west1:main", create: {}', /cannot be combined with create/],
    ['create: { tier: small }', /tier is "small"\. Use db-f1-micro/],
    ['migrate: "node a.ts && node b.ts"', /It runs without a shell/],
  ] as const)
    await assertProblems(`stores: { network: default, postgres: { ${keys} } }`, problem);
});

test('loadConfig advises true or false for a flag that is written as yes or no', async () => {
  await assertProblems(
    'stores: { redis: { allowEviction: yes } }\ndatabase: { backups: no }\n',
    /^1: .*Write true$/,
    /^2: .*Write false$/,
  );
});

test('loadConfig does not report a store with an invalid key as undeclared', async () => {
  await assertProblems(
    `${forwarder('kind: dedup, store: redis')}stores: { redis: { allowEviction: always } }\n`,
    /^3: stores\.redis\.allowEviction is "always"\. Use true or false/,
  );
});
