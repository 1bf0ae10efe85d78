/** Tests `dev` with real Postgres and Redis. */
import assert from 'node:assert/strict';
import { execFile, execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, existsSync, mkdirSync, readdirSync, statSync } from 'node:fs';
import { createRequire } from 'node:module';
import { type AddressInfo, createServer } from 'node:net';
import { dirname, join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { promisify } from 'node:util';
import { libraryCommand } from '../../../../deploy/src/assets.ts';
import { startDatabase } from '../../postgres/jobs-database.ts';
import { postgresBinaries } from '../../postgres/postgres-server.ts';
import { isPortListening } from '../../stack/child.ts';
import { folder } from '../../stack/cli-fixture.ts';
import { hasRedisServer, startRedis } from '../../stack/redis-server.ts';
import { until } from '../../until.ts';
import { project } from './fixture.ts';

const STORES = 'stores: { postgres: {}, redis: {} }\n';
const FUNCTIONS = `
functions:
  in-postgres: { kind: dedup, from: orders, to: orders-a, store: postgres }
  in-redis: { kind: dedup, from: orders, to: orders-b, store: redis }
`;

const skip =
  (postgresBinaries().length === 0 || !hasRedisServer()) && 'needs Postgres and redis-server on this machine';

/** The temporary project has no node_modules, so it uses the library's clients. */
const clientPath = (name: string): string => JSON.stringify(createRequire(libraryCommand()).resolve(name));

/** A user's program. It creates a table, waits for both functions' records, opens Desk and prints what it found. */
const PROGRAM = `
import pg from ${clientPath('pg')};
import Redis from ${clientPath('ioredis')};
import { until } from ${JSON.stringify(import.meta.resolve('../../until.ts'))};
const { DATABASE_URL, POSTGRES_URL, REDIS_URL, LOCAL_STACK_CONTROL: control, PGHOSTADDR } = process.env;
const [pool, ...others] = [DATABASE_URL, POSTGRES_URL, undefined].map((connectionString) => new pg.Pool({ connectionString }));
const redis = new Redis(REDIS_URL);
await pool.query('create table invoices (id int)');
for (const other of others) await other.query('insert into invoices values (1)');
const messages = [{ data: btoa('order'), attributes: { dedupId: 'order-1' } }];
await fetch(control + '/v1/projects/demo-project/topics/orders:publish', { method: 'POST', body: JSON.stringify({ messages }) });
await until(async () => (await pool.query('select from claims.claim')).rowCount > 0, 'a claim in Postgres', 50);
await until(async () => (await redis.keys('ps-once:*')).length > 0, 'a claim in Redis', 50);
const tables = await pool.query("select distinct schemaname from pg_stat_user_tables order by 1");
console.log(JSON.stringify({
  schemas: tables.rows.map((row) => row.schemaname),
  invoices: (await pool.query('select from invoices')).rowCount,
  jobsPage: (await fetch(control + '/desk/api/v1/jobs/list')).status,
  description: await (await fetch(control + '/guarantees.json')).text(),
  save: await (await fetch(control + '/save')).text(),
  PGHOSTADDR,
}));
process.exit(0);
`;

/** An app with Postgres starts its relay at once. */
const RELAY = `
import pg from ${clientPath('pg')};
import { guarantees } from ${JSON.stringify(import.meta.resolve('../../../../shared/src/app/index.ts'))};
await guarantees({ postgres: new pg.Pool({ connectionString: process.env.DATABASE_URL }) }).close();
`;

/** Stands for a deployed database, and counts the connections to it. */
async function startDecoy(t: TestContext): Promise<Readonly<{ port: string; connections(): number }>> {
  let connections = 0;
  const server = createServer((socket) => {
    connections += 1;
    socket.destroy();
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  t.after(() => server.close());
  return { port: String((server.address() as AddressInfo).port), connections: () => connections };
}

const isListening = (url = ''): Promise<boolean> => isPortListening(Number(new URL(url).port));

test('dev gives its own stores to the command, the functions and Desk', { skip }, async (t) => {
  const decoy = await startDecoy(t);
  const address = `127.0.0.1:${decoy.port}`;
  const shell = {
    DATABASE_URL: `postgres://me@${address}/shop`,
    POSTGRES_URL: `postgres://me@${address}/shop`,
    REDIS_URL: `redis://${address}`,
    PGHOST: '127.0.0.1',
    PGHOSTADDR: '127.0.0.1',
    PGPORT: decoy.port,
    PGDATABASE: 'shop',
    PGSSLMODE: 'require',
  };
  const files = { 'app.mjs': PROGRAM, '.env': `DATABASE_URL=${shell.DATABASE_URL}\nPGPORT=${decoy.port}\n` };
  const run = project(t, STORES + FUNCTIONS, files, shell).dev(
    '--',
    process.execPath,
    '--env-file=.env',
    'app.mjs',
  );
  assert.equal(await run.ended, 0, run.err());
  const { description, save, ...found } = JSON.parse(run.out()) as Record<'description' | 'save', string>;

  await t.test('the tables exist beside those of the user, and inherited libpq settings are gone', () => {
    const schemas = ['claims', 'inbox', 'jobs', 'outbox', 'public', 'sagas'];
    assert.deepEqual(found, { schemas, invoices: 2, jobsPage: 200 });
  });
  await t.test('nothing connects to an inherited database', () => assert.equal(decoy.connections(), 0));
  await t.test('the description lists the stores without their URLs', () => {
    assert.deepEqual((JSON.parse(description) as { stores: object }).stores, { postgres: {}, redis: {} });
    assert.doesNotMatch(description, /(?:postgresql|redis):\/\//);
  });
  await t.test('the state cannot be saved', () => assert.match(save, /declares postgres and redis/));
  await t.test('both servers stop with dev', async () => {
    const urls = [...run.err().matchAll(/_URL: (\S+) \(temporary\)/g)].map(([, url]) => url);
    assert.deepEqual(await Promise.all(urls.map(isListening)), [false, false]);
  });
});

test("a second terminal does not reach its shell's database while dev runs", { skip }, async (t) => {
  const decoy = await startDecoy(t);
  const shop = project(t, `${STORES}subscribers: { billing: { topic: orders } }`, { 'relay.mjs': RELAY });
  await shop.ready(shop.dev());
  const env = { ...process.env, DATABASE_URL: `postgres://me@127.0.0.1:${decoy.port}/shop` };
  const node = (...args: readonly string[]) =>
    promisify(execFile)(process.execPath, args, { cwd: shop.path('.'), env });

  await assert.rejects(
    node('--conditions=source', '--env-file=.pubsub-guarantees/dev.env', 'relay.mjs'),
    /DATABASE_URL is not the server that `dev` provides/,
  );
  assert.match((await node(libraryCommand(), 'desk', 'jobs', 'list')).stdout, /No dead jobs/);
  assert.equal(decoy.connections(), 0);
});

test('no server and no data survive a SIGKILL of dev', { skip }, async (t) => {
  const temporaryFolder = folder(t)('tmp');
  mkdirSync(temporaryFolder);
  // If the test runs as root, Postgres runs as another user.
  chmodSync(dirname(temporaryFolder), 0o755);
  const dataFolders = (): string[] =>
    readdirSync(temporaryFolder).filter((name) => name.startsWith('postgres-'));
  const shop = project(t, STORES, {}, { TMPDIR: temporaryFolder });

  await t.test('while Postgres starts', async () => {
    const run = shop.dev();
    await until(() => dataFolders().some((name) => existsSync(join(temporaryFolder, name, 'data'))));
    run.process.kill('SIGKILL');
    await until(() => dataFolders().length === 0);
  });

  await t.test('when it is ready', async () => {
    const run = shop.dev();
    const { DATABASE_URL, REDIS_URL } = await shop.ready(run);
    const listening = (): Promise<boolean[]> => Promise.all([DATABASE_URL, REDIS_URL].map(isListening));
    assert.deepEqual(await listening(), [true, true]);
    run.process.kill('SIGKILL');
    await until(async () => dataFolders().length === 0 && !(await listening()).includes(true));
  });
});

test('dev migrates and keeps the servers that it is given, and hides their passwords', {
  skip,
}, async (t) => {
  const [postgres, redis] = [await startDatabase('test', false), await startRedis()];
  t.after(() => Promise.all([postgres.close(), redis.close()]));
  const postgresUrl = postgres.url.replace('@', ':hunter2@');
  const shop = project(t, STORES);
  const run = shop.dev('--postgres-url', postgresUrl, '--redis-url', redis.url);
  const { DATABASE_URL, REDIS_URL } = await shop.ready(run);
  assert.deepEqual([DATABASE_URL, REDIS_URL], [postgresUrl, redis.url]);
  assert.equal(statSync(shop.path('.pubsub-guarantees/dev.env')).mode & 0o777, 0o600);
  run.process.kill('SIGTERM');
  assert.equal(await run.ended, 0, run.err());
  assert.doesNotMatch(run.out() + run.err(), /hunter2/);
  assert.ok(await isListening(redis.url));
  const jobs = execFileSync(process.execPath, [libraryCommand(), 'jobs', 'list', '--url', postgres.url]);
  assert.equal(jobs.toString(), 'no jobs\n');
});

test('dev explains a store that it cannot provide', async (t) => {
  for (const [config, args, error] of [
    ['stores: { redis: {} }', [], /^error: stores\.redis needs redis-server.*apt install.*--redis-url/],
    [
      'stores: { redis: {} }',
      ['--redis-url', 'http://me:hunter2@cache'],
      /^error: --redis-url is not a Redis URL/,
    ],
    ['stores: { redis: {} }', ['--postgres-url', 'postgres://127.0.0.1:1/shop'], /does not declare postgres/],
  ] as const) {
    const run = project(t, config, {}, { PATH: '' }).dev(...args);
    assert.equal(await run.ended, 1);
    assert.match(run.err(), error);
  }
});
