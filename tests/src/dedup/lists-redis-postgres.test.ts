/** Tests the list operations beyond their contract, on a real Redis and a real Postgres. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { Redis } from 'ioredis';
import { until } from 'pubsub-guarantees-emulator';
import { request } from '#shared/contracts/dedup/store.ts';
import { connectRedis } from '#shared/dedup/redis/connection.ts';
import { needsPostgres, postgresBinaries, startPostgres } from '../support/postgres-server.ts';
import { needsRedis, startRedis } from '../support/redis-server.ts';
import { claimsDatabase } from './postgres-claims.ts';

const kindsOf = (answers) => answers.map(({ kind }) => kind);

async function openRedis(t: TestContext) {
  const server = await startRedis();
  const redis = new Redis(server.url);
  const connection = connectRedis(server.url, { callTimeout: '60s', onError() {} });
  t.after(() => [redis.disconnect(), connection.close()]);
  t.after(server.close);
  const store = connection.claims('t:');
  assert.equal(store.lists, undefined, 'the server may still turn out to be a cluster');
  await connection.client();
  return { redis, store };
}

test('a full Redis completes a whole list', needsRedis, async (t) => {
  const { redis, store } = await openRedis(t);
  const requests = [request(), request(), request()];
  const held = (await store.lists.claim(requests)).map((answer) => answer.held);
  await redis.config('SET', 'maxmemory', '1');
  assert.equal(await store.lists.complete(held), 'completed');
  await redis.config('SET', 'maxmemory', '0');
  assert.deepEqual(kindsOf(await store.lists.claim(requests)), ['duplicate', 'duplicate', 'duplicate']);
});

test('an evicting Redis grants no list of claims', needsRedis, async (t) => {
  const { redis, store } = await openRedis(t);
  await redis.config('SET', 'maxmemory', '100mb');
  await redis.config('SET', 'maxmemory-policy', 'allkeys-lru');
  await assert.rejects(store.lists.claim([request(), request()]), { code: 'INVALID_OPTION' });
});

test('both list statements of Postgres lock rows in key order', needsPostgres, async (t) => {
  const server = await startPostgres(postgresBinaries()[0]);
  const { pool, open, close } = await claimsDatabase(server.config, () => server.close());
  t.after(close);
  const store = open({ callTimeout: '2m' });
  const requests = ['c', 'b', 'a'].map((key) => request({ key }));
  for (const asked of requests) await store.release((await store.claim(asked)).held);

  /** While `call` waits for the lowest key, it must not hold any other. */
  const withLowestKeyLocked = async (call) => {
    const client = await pool.connect();
    await client.query("begin; select from claims.claim where key = 'a' for update");
    const result = call();
    try {
      const isWaiting = async () => (await pool.query('select from pg_locks where not granted')).rowCount > 0;
      await until(isWaiting, 'the list waits for a lock');
      await client.query('select from claims.claim for update nowait');
    } finally {
      await client.query('rollback');
      client.release();
    }
    return result;
  };
  const answers = await withLowestKeyLocked(() => store.lists.claim(requests));
  const held = answers.map((answer) => answer.held);
  assert.equal(await withLowestKeyLocked(() => store.lists.complete(held)), 'completed');
});
