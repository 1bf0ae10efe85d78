/**
 * Tests the Redis connection of the functions and Desk against real servers: unresponsive sockets and a three-node
 * cluster.
 */
import assert from 'node:assert/strict';
import { after, before, suite, type TestContext, test } from 'node:test';
import { Redis } from 'ioredis';
import { startToolkit, until } from 'pubsub-guarantees-emulator';
import { laterFixture } from '../../../emulator/src/stack/toolkit/later-fixture.ts';
import { freePort } from '../../../emulator/src/free-ports.ts';
import { systemClock } from '#shared/core/clock.ts';
import type { ClaimStore } from '#shared/dedup/claim-store.ts';
import { claimed, request } from '#shared/contracts/dedup/store.ts';
import { connectRedis } from '#shared/dedup/redis/connection.ts';
import { evictionWarning, redisClaims } from '#shared/dedup/redis/index.ts';
import { parseFunctionSettings } from '#shared/desk/core/consumer-settings.ts';
import type { DescribedFunction } from '#shared/desk/core/description.ts';
import { openRedis } from '#shared/desk/diagnosis/redis-claims.ts';
import { startProxy } from '../support/proxy.ts';
import { type RunningCluster, startRedisCluster } from '../support/redis-cluster.ts';
import { hasRedisServer, startRedis } from '../support/redis-server.ts';

const skip = !hasRedisServer() && 'no redis-server on the PATH';

function connectQuickly(t: TestContext, port: number): ClaimStore {
  const options = { callTimeout: '500ms', socketTimeout: '500ms', onError: () => {} } as const;
  const connection = connectRedis(`redis://127.0.0.1:${port}`, options);
  t.after(connection.close);
  return connection.claims('test:');
}

/** Returns whether the store can claim 30 new keys, which are enough to reach every node of a cluster. */
async function canClaim(store: ClaimStore): Promise<boolean> {
  const claims = await Promise.allSettled(Array.from({ length: 30 }, () => store.claim(request())));
  return claims.every(({ status }) => status === 'fulfilled');
}

suite('an unresponsive Redis connection is replaced, or reported if the caller owns the client', {
  skip,
}, () => {
  test('an unresponsive Redis connection is replaced, even if the next connection hangs in its handshake', async (t) => {
    const server = await startRedis();
    t.after(server.close);
    const proxy = await startProxy(server.port);
    t.after(proxy.close);
    const store = connectQuickly(t, proxy.port);
    await until(() => canClaim(store), 'the first claims succeed');
    const opened = proxy.connections();
    const recover = proxy.cut();
    await assert.rejects(store.claim(request()), { code: 'STORE_UNAVAILABLE' });
    await until(() => proxy.connections() > opened, 'the client reconnects');
    recover();
    await until(() => canClaim(store), 'claims succeed again');
  });

  test("a claim on the caller's unresponsive Redis client fails with an error that recommends socketTimeout", async (t) => {
    const server = await startRedis();
    t.after(server.close);
    const proxy = await startProxy(server.port);
    t.after(proxy.close);
    const redis = new Redis(proxy.port, '127.0.0.1', { disconnectTimeout: 0 }).on('error', () => {});
    t.after(() => redis.disconnect());
    await redis.ping();
    proxy.cut();
    await assert.rejects(redisClaims(redis, { callTimeout: '50ms' }).claim(request()), {
      code: 'STORE_UNAVAILABLE',
      message: /Set socketTimeout/,
    });
  });
});

test('a connection to a demoted Redis is replaced, at most once per socket timeout', { skip }, async (t) => {
  const server = await startRedis();
  t.after(server.close);
  let [nowMs, connections] = [0, 0];
  const connection = connectRedis(server.url, {
    callTimeout: '30s',
    clock: { ...systemClock(), monotonic: () => nowMs },
    onError: () => {},
    onReady: () => void (connections += 1),
  });
  t.after(connection.close);
  const store = connection.claims('test:');
  await (await connection.client()).replicaof('127.0.0.1', await freePort());
  for (const expected of [2, 3]) {
    assert.equal(await canClaim(store), false);
    await until(() => connections === expected, 'the client reconnects');
    for (let attempt = 0; attempt < 5; attempt += 1) assert.equal(await canClaim(store), false);
    assert.equal(connections, expected);
    nowMs += 5_000;
  }
});

suite('a Redis URL that names one node of a three-node cluster gives access to all nodes', { skip }, () => {
  let cluster: RunningCluster;
  let nodes: Redis[];
  const url = (): string => `redis://127.0.0.1:${cluster.ports[0]}`;
  before(async () => {
    cluster = await startRedisCluster();
    nodes = cluster.ports.map((port) => new Redis(port, '127.0.0.1'));
  });
  after(async () => {
    for (const node of nodes) node.disconnect();
    await cluster.close();
  });

  test('the dedup function on a Redis cluster forwards 1,000 messages once although each is sent twice', async (t) => {
    const stack = await startToolkit({ store: 'redis', redisUrl: url() });
    t.after(() => stack.close());
    const { post, pulled } = laterFixture(() => stack);
    const ids = Array.from({ length: 1_000 }, (_, index) => `order-${index}`);
    const messages = ids.map((dedupId) => ({ data: 'eA==', attributes: { dedupId } }));
    for (const copy of [messages, messages])
      await post('v1/projects/PROJECT/topics/dedup-in:publish', { messages: copy });
    await stack.clock.advance(60_000);
    const arrived: (string | undefined)[] = [];
    for (let page = 0; page <= 20; page += 1)
      arrived.push(...(await pulled('dedup-out-sub')).map(({ attributes }) => attributes['dedupId']));
    assert.equal(arrived.length, ids.length);
    assert.deepEqual(new Set(arrived), new Set(ids));
    for (const node of nodes) assert.ok((await node.dbsize()) > 200);
  });

  test('Desk reads claims on every node and reports the least safe memory settings', async (t) => {
    const client = cluster.connect();
    t.after(() => client.disconnect());
    const desk = openRedis(url(), systemClock());
    t.after(desk.close);
    const described = {
      settings: parseFunctionSettings({ REDIS_PREFIX: 'desk:' }, 'shop', false),
    } as DescribedFunction;
    assert.equal((await desk.state(described)).info['maxmemory_policy'], 'noeviction');
    const store = redisClaims(client, { prefix: 'desk:', callTimeout: '60s' });
    for (let index = 0; index < 30; index += 1) {
      const { held } = await claimed(store, request());
      assert.equal((await desk.claim(described, held.request.key))?.state, 'claimed');
    }
    await nodes[1]?.config('SET', 'maxmemory', '500000000');
    await nodes[2]?.config('SET', 'maxmemory-policy', 'volatile-lru');
    const { info } = await desk.state(described);
    assert.deepEqual([info['maxmemory'], info['maxmemory_policy']], ['500000000', 'volatile-lru']);
    assert.match((await evictionWarning(client)) ?? '', /volatile-lru/);
  });

  test('an unresponsive connection to one node of a Redis cluster is replaced', async (t) => {
    const [seedPort = 0, , port = 0] = cluster.ports;
    const proxy = await startProxy(port);
    t.after(proxy.close);
    await nodes[2]?.config('SET', 'cluster-announce-port', String(proxy.port));
    const isAnnounced = async (node: Redis) =>
      String(await node.cluster('NODES')).includes(`:${proxy.port}@`);
    for (const node of nodes) await until(() => isAnnounced(node), 'each node announces the proxy');
    const store = connectQuickly(t, seedPort);
    await until(() => canClaim(store), 'the first claims succeed');
    const recover = proxy.cut();
    assert.equal(await canClaim(store), false);
    recover();
    await until(() => canClaim(store), 'claims succeed again');
  });
});

test('the dedup function forwards every message while a cluster of one node gains a shard', {
  skip,
}, async (t) => {
  const cluster = await startRedisCluster(1);
  t.after(cluster.close);
  const stack = await startToolkit({ store: 'redis', redisUrl: `redis://127.0.0.1:${cluster.ports[0]}` });
  t.after(() => stack.close());
  const { publish, pulled } = laterFixture(() => stack);
  const missing = new Set<string | undefined>();
  const send = (): Promise<void> => {
    const dedupId = `order-${missing.size}`;
    missing.add(dedupId);
    return publish('dedup-in', { attributes: { dedupId } }, 0);
  };
  await send();
  await stack.clock.advance(1_000);
  let hasGrown = false;
  await Promise.all([
    cluster.addShard().finally(() => (hasGrown = true)),
    until(() => send().then(() => hasGrown), 'the shard has its slots', 50),
  ]);
  for (let index = 0; index < 100; index += 1) await send();
  await stack.clock.advance(600_000);
  for (let pages = Math.ceil(missing.size / 100); pages >= 0; pages -= 1)
    for (const { attributes } of await pulled('dedup-out-sub')) missing.delete(attributes['dedupId']);
  assert.deepEqual([...missing], []);
  assert.deepEqual(await pulled('dead-letters-sub'), []);
});

test('a Redis user who may not run INFO can claim, renew and release a key', {
  skip,
}, async (t) => {
  const server = await startRedis();
  t.after(server.close);
  const admin = new Redis(server.url);
  await admin.acl('SETUSER', 'default', '-info').finally(() => admin.disconnect());
  const connection = connectRedis(server.url, { callTimeout: '10s', onError: () => {} });
  t.after(connection.close);
  const store = connection.claims('test:');
  const { held } = await claimed(store, request());
  assert.equal((await store.renew(held, 1)).kind, 'renewed');
  await store.release(held);
  assert.equal((await store.claim(request({ key: held.request.key }))).kind, 'claimed');
});
