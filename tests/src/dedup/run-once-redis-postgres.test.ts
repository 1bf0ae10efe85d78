import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Redis } from 'ioredis';
import { runOnce } from 'pubsub-guarantees/dedup';
import { redisClaims } from 'pubsub-guarantees/dedup/redis';
import { NODE, startProgram } from '../support/child-processes.ts';
import { needsPostgres, postgresBinaries, startPostgres } from '../support/postgres-server.ts';
import { startProxy } from '../support/proxy.ts';
import { needsRedis, startRedis } from '../support/redis-server.ts';

test(
  'runOnce on Redis takes two round trips for a new key and one for a duplicate',
  needsRedis,
  async (t) => {
    const server = await startRedis();
    let requests = '';
    const proxy = await startProxy(server.port, { silenceAt: (chunk) => void (requests += chunk) });
    const redis = new Redis(proxy.port, '127.0.0.1').on('error', () => {});
    t.after(async () => {
      redis.disconnect();
      await proxy.close();
      await server.close();
    });
    // The lease is long, so that a busy machine causes no renewal.
    const once = runOnce(redisClaims(redis, { callTimeout: '2m' }), { consumer: 'mail', lease: '1h' });
    const countCommands = async (key: string) => {
      requests = '';
      const hasRun = await once(key, () => {});
      // Each command is an array of strings, whose header is `*` and its length.
      return { hasRun, commands: requests.match(/\*\d+\r\n\$/g)?.length };
    };
    await countCommands('connects and loads the scripts');

    assert.deepEqual(await countCommands('order-17'), { hasRun: true, commands: 2 });
    assert.deepEqual(await countCommands('order-17'), { hasRun: false, commands: 1 });
  },
);

/** Calls `runOnce` twice in a new process. `setUp` is source code that defines `claims` and `close`. */
async function assertLoadsNoGoogleClient(client: string, setUp: string): Promise<void> {
  const source = `
    import { registerHooks } from 'node:module';
    const urls = [];
    registerHooks({ load: (url, context, next) => (urls.push(url), next(url, context)) });
    const { runOnce } = await import('pubsub-guarantees/dedup');
    ${setUp}
    const once = runOnce(claims, { consumer: 'mail' });
    const results = [await once('order-17', () => {}), await once('order-17', () => {})];
    await close();
    console.log(JSON.stringify({ results, urls }));`;
  const { ended, lines, stderr } = startProgram([...NODE, '--input-type=module', '--eval', source], {
    cwd: import.meta.dirname,
    timeout: 120_000,
  });
  assert.equal(await ended, 0, stderr());
  const { results, urls } = JSON.parse(lines().join('')) as { results: boolean[]; urls: string[] };
  const packages = new Set(urls.flatMap((url) => /.*\/node_modules\/([^/]+)\//.exec(url)?.[1] ?? []));
  assert.deepEqual(results, [true, false]);
  assert.ok(packages.has(client), `the hook did not record ${client}`);
  assert.deepEqual(
    [...packages].filter((name) => /google|grpc|gaxios|gcp|protobuf|firebase/.test(name)),
    [],
  );
}

test('runOnce on Redis loads no Google client', needsRedis, async (t) => {
  const server = await startRedis();
  t.after(() => server.close());
  await assertLoadsNoGoogleClient(
    'ioredis',
    `const { redisClaims } = await import('pubsub-guarantees/dedup/redis');
    const { Redis } = await import('ioredis');
    const redis = new Redis(${server.port}, '127.0.0.1');
    const claims = redisClaims(redis, { callTimeout: '1m' });
    const close = () => redis.quit();`,
  );
});

test('runOnce on Postgres loads no Google client', needsPostgres, async (t) => {
  const [binaries] = postgresBinaries();
  assert.ok(binaries !== undefined);
  const server = await startPostgres(binaries);
  t.after(() => server.close());
  await assertLoadsNoGoogleClient(
    'pg',
    `const { migrateClaims, postgresClaims } = await import('pubsub-guarantees/dedup/postgres');
    const { Pool } = await import('pg');
    const pool = new Pool(${JSON.stringify(server.config)});
    await migrateClaims(pool);
    const claims = postgresClaims(pool, { callTimeout: '1m' });
    const close = () => pool.end();`,
  );
});
