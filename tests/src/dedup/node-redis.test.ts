/** Tests the Redis stores with node-redis on real servers. The job `oldest` repeats this file with version 4. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, describe, test, type TestContext } from 'node:test';
import { setTimeout as pass } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { evictionWarning, redisClaims } from 'pubsub-guarantees/dedup/redis';
import { redisThrottle } from 'pubsub-guarantees/policies/redis';
import { until } from 'pubsub-guarantees-emulator';
import * as nodeRedis from 'redis';
import { StoreClients } from '#shared/app/store-clients.ts';
import type { AppClock } from '#shared/app/time.ts';
import {
  claimed,
  claimStoreContract,
  type ClaimStoreUnderTest,
  request,
} from '#shared/contracts/dedup/store.ts';
import { throttleStoreContract } from '#shared/contracts/throttle/store.ts';
import { systemClock } from '#shared/core/clock.ts';
import { consoleLog } from '#shared/core/log.ts';
import type { ClaimStore } from '#shared/dedup/claim-store.ts';
import { recordKey } from '#shared/dedup/redis/records.ts';
import { redisNames } from '#shared/environment/index.ts';
import { startRedisCluster } from '../support/redis-cluster.ts';
import { needsRedis, startRedis } from '../support/redis-server.ts';

const IS_VERSION_4 = !('createSentinel' in nodeRedis);
/** The protocol's type byte, which version 5.0 does not export. */
const BLOB_STRING = 36;
const OPTIONS = { callTimeout: '60s' } as const;
const SHORT_TIMEOUT = { callTimeout: '100ms' } as const;
const UNAVAILABLE = { code: 'STORE_UNAVAILABLE' };

async function connect(url: string, options: object = {}) {
  const redis = nodeRedis.createClient({ url, socket: { reconnectStrategy: () => 20 }, ...options });
  await redis.on('error', () => {}).connect();
  return redis;
}

async function openRedis(t: Pick<TestContext, 'after'>, options?: object) {
  const server = await startRedis();
  const redis = await connect(server.url, options);
  const ioredis = new Redis(server.url);
  t.after(async () => {
    ioredis.disconnect();
    await redis.disconnect();
    await server.close();
  });
  return { redis, ioredis, url: server.url, store: redisClaims(redis, OPTIONS) };
}

/** Completes a new key, and returns the request of a later copy. */
async function completeNewKey(store: ClaimStore) {
  const { held } = await claimed(store, request({ messageId: randomUUID() }));
  assert.equal(await store.complete(held), 'completed');
  return request({ key: held.request.key });
}

const contractSubject = async (
  store: ClaimStore,
  redis: { set(key: string, value: string): Promise<unknown> },
): Promise<ClaimStoreUnderTest> => ({
  store,
  pass,
  plantUnrecognised: [
    { what: 'no expiry', plant: async (key) => void (await redis.set(recordKey('ps-once:', key), 'done')) },
  ],
  close: async () => {},
});

const appClientsOf = (redis: ConstructorParameters<typeof StoreClients>[0]['redis']) =>
  new StoreClients(
    { redis },
    { prefix: 'shop', allowEviction: false },
    systemClock() as AppClock,
    consoleLog(),
  );

describe('a node-redis client', needsRedis, async () => {
  const { redis, ioredis, url, store } = await openRedis({ after });

  claimStoreContract('node-redis', () => contractSubject(store, redis));
  throttleStoreContract('node-redis', () => redisThrottle(redis, OPTIONS));

  test('shares its records with ioredis in both directions', async () => {
    const stores = [store, redisClaims(ioredis, OPTIONS)];
    for (const writer of stores) {
      const copy = await completeNewKey(writer);
      const [ours, theirs] = await Promise.all(stores.map((reader) => reader.claim(copy)));
      assert.equal(ours?.kind, 'duplicate');
      assert.deepEqual(ours, theirs);
    }
  });

  test('stays closed if it is not connected, and the errors name connect()', async () => {
    const closed = nodeRedis.createClient({ url });
    const error = { ...UNAVAILABLE, message: /call connect\(\)/ };
    await assert.rejects(redisClaims(closed).claim(request()), error);
    await assert.rejects(appClientsOf(closed).check(), error);
    assert.equal(closed.isOpen, false);
  });

  test("writes the app's flush marker only if it is absent", async () => {
    const { marker } = redisNames({ COLLECTION_PREFIX: 'shop' });
    const startApp = async () => {
      const clients = appClientsOf(redis);
      clients.claims('redis', 'mail');
      await clients.check();
      return ioredis.getset(marker, 'earlier');
    };
    assert.match(String(await startApp()), /^\d{4}-/);
    assert.equal(await startApp(), 'earlier');
  });
});

describe('the claim store with node-redis', needsRedis, () => {
  test(`works if the client uses ${IS_VERSION_4 ? 'callbacks' : 'buffers'} for its replies`, async (t) => {
    const { redis, ioredis, store } = await openRedis(
      t,
      IS_VERSION_4 ? { legacyMode: true } : { commandOptions: { typeMapping: { [BLOB_STRING]: Buffer } } },
    );
    assert.equal((await store.claim(await completeNewKey(store))).kind, 'duplicate');
    await ioredis.config('SET', 'maxmemory-policy', 'volatile-lru');
    assert.match((await evictionWarning(redis, OPTIONS)) ?? '', /volatile-lru/);
  });

  test('records held work on a full Redis, which rejects new keys', async (t) => {
    const { ioredis, store } = await openRedis(t);
    const { held } = await claimed(store, request());
    await ioredis.config('SET', 'maxmemory', '1');
    await assert.rejects(store.claim(request()), { ...UNAVAILABLE, message: /maxmemory/ });
    assert.equal((await store.renew(held, 1)).kind, 'renewed');
    assert.equal(await store.complete(held), 'completed');
    await ioredis.config('SET', 'maxmemory', '0');
    assert.equal((await store.claim(request({ key: held.request.key }))).kind, 'duplicate');
  });

  test('records the completions that time out during a stall, and does not advise socketTimeout', async (t) => {
    const { redis, ioredis, store } = await openRedis(t);
    await completeNewKey(store);
    const claims = [await claimed(store, request()), await claimed(store, request())];
    const stalled = redisClaims(redis, SHORT_TIMEOUT);
    await ioredis.call('CLIENT', 'PAUSE', 60_000, 'WRITE');
    for (const { held } of claims) await assert.rejects(stalled.complete(held), /may still have run$/);
    await ioredis.call('CLIENT', 'UNPAUSE');
    for (const { held } of claims)
      assert.equal((await store.claim(request({ key: held.request.key }))).kind, 'duplicate');
  });

  test('drops a copy after a restart of a Redis that keeps its data', async (t) => {
    const folder = mkdtempSync(join(tmpdir(), 'node-redis-'));
    const flags = ['--dir', folder, '--appendonly', 'yes', '--appendfsync', 'always'];
    let server = await startRedis(undefined, flags);
    const redis = await connect(server.url);
    t.after(async () => {
      await redis.disconnect();
      await server.close();
      rmSync(folder, { recursive: true });
    });
    const store = redisClaims(redis, OPTIONS);
    const copy = await completeNewKey(store);
    await Promise.all([new Promise((resolve) => redis.once('error', resolve)), server.close()]);
    const duringOutage = request();
    await assert.rejects(redisClaims(redis, SHORT_TIMEOUT).claim(duringOutage), UNAVAILABLE);

    server = await startRedis(server.port, flags);
    await until(
      () =>
        redis.dbSize().then(
          () => true,
          () => false,
        ),
      'the client has reconnected',
    );
    assert.equal((await store.claim(copy)).kind, 'duplicate');
    // Version 4.0 does not report an outage, so it queues the claim.
    if ('isReady' in redis) await claimed(store, request({ key: duringOutage.key }));
  });
});

describe('a node-redis cluster', needsRedis, async () => {
  if (IS_VERSION_4) {
    test('is rejected in version 4', () => {
      assert.throws(() => redisClaims(nodeRedis.createCluster({ rootNodes: [] })), /version 5 or later/);
    });
    return;
  }
  const servers = await startRedisCluster();
  const rootNodes = servers.ports.map((port) => ({ url: `redis://127.0.0.1:${port}` }));
  const cluster = nodeRedis.createCluster({ rootNodes });
  after(() => cluster.close().then(servers.close, servers.close));
  await cluster.connect();
  const store = redisClaims(cluster, OPTIONS);

  claimStoreContract('A node-redis cluster', () => contractSubject(store, cluster), { hasLists: false });

  test("passes the app's readiness check", () => appClientsOf(cluster).check());

  test('reports the eviction policy of its worst primary', async () => {
    const primary = await cluster.nodeClient(cluster.masters.at(-1)!);
    await primary.configSet('maxmemory-policy', 'allkeys-lru');
    assert.match((await evictionWarning(cluster, OPTIONS)) ?? '', /allkeys-lru/);
  });
});
