/** A minifier renames classes, as `next build` does. The job `oldest` repeats this file with older clients. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { build } from 'esbuild';
import { startFirestore, systemClock } from 'pubsub-guarantees-emulator';
import { NODE, startProgram } from '../support/child-processes.ts';
import { needsPostgres, postgresBinaries, startPostgres } from '../support/postgres-server.ts';
import { needsRedis, startRedis } from '../support/redis-server.ts';

/** Bundles `body` with its dependencies, runs it and returns its result. */
async function runMinified(t: TestContext, body: string): Promise<unknown> {
  const folder = mkdtempSync(join(tmpdir(), 'minified-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const outfile = join(folder, 'server.cjs');
  const contents = `process.env.METADATA_SERVER_DETECTION = 'none';
    (async () => { ${body} })().then((result) => process.stdout.write(JSON.stringify(result) + '\\n', () => process.exit()));`;
  await build({
    stdin: { contents, resolveDir: import.meta.dirname },
    outfile,
    bundle: true,
    minify: true,
    platform: 'node',
    conditions: ['source'],
    logLevel: 'error',
  });
  const { ended, lines, stderr } = startProgram([...NODE, outfile], { timeout: 120_000 });
  assert.equal(await ended, 0, stderr().slice(-2_000));
  return JSON.parse(lines().join(''));
}

async function assertDropsDuplicate(t: TestContext, defineClaims: string): Promise<void> {
  const body = `${defineClaims}
    const once = require('pubsub-guarantees/dedup').runOnce(claims, { consumer: 'mail' });
    return [await once('order-17', () => {}), await once('order-17', () => {})];`;
  assert.deepEqual(await runMinified(t, body), [true, false]);
}

test('a minified bundle drops a duplicate on a Redis that has no scripts yet', needsRedis, async (t) => {
  const server = await startRedis();
  t.after(() => server.close());
  await assertDropsDuplicate(
    t,
    `const redis = new (require('ioredis').Redis)(${server.port}, '127.0.0.1');
    const claims = require('pubsub-guarantees/dedup/redis').redisClaims(redis, { callTimeout: '1m' });`,
  );
});

test('a minified bundle drops a duplicate with node-redis', needsRedis, async (t) => {
  const server = await startRedis();
  t.after(() => server.close());
  await assertDropsDuplicate(
    t,
    `const redis = require('redis').createClient({ url: '${server.url}' });
    await redis.connect();
    const claims = require('pubsub-guarantees/dedup/redis').redisClaims(redis, { callTimeout: '1m' });`,
  );
});

test('a minified bundle drops a duplicate on Postgres', needsPostgres, async (t) => {
  const server = await startPostgres(postgresBinaries()[0]!);
  t.after(() => server.close());
  await assertDropsDuplicate(
    t,
    `const { migrateClaims, postgresClaims } = require('pubsub-guarantees/dedup/postgres');
    const pool = new (require('pg').Pool)(${JSON.stringify(server.config)});
    await migrateClaims(pool);
    const claims = postgresClaims(pool, { callTimeout: '1m' });`,
  );
});

test('a minified bundle drops a duplicate on Firestore', async (t) => {
  const server = await startFirestore({ clock: systemClock() });
  t.after(() => server.close());
  await assertDropsDuplicate(
    t,
    `const { Firestore } = require('@google-cloud/firestore');
    const firestore = new Firestore({ projectId: 'demo-project', host: '${server.address}', ssl: false });
    const claims = require('pubsub-guarantees/dedup/firestore').firestoreClaims(firestore, { callTimeout: '1m' });`,
  );
});

test("a minified bundle keeps the names of the library's errors", async (t) => {
  const body = `const { PermanentError, ConfigError } = require('#shared/core/user-errors.ts');
    return [new PermanentError('GONE', 'gone').name, new ConfigError('WRONG', 'wrong').name];`;
  assert.deepEqual(await runMinified(t, body), ['PermanentError', 'ConfigError']);
});
