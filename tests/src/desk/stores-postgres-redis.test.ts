/** Desk and the commands read the records that `guarantees()` writes to each store of a config file. */
import assert from 'node:assert/strict';
import { execFile, spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { Redis } from 'ioredis';
import { Pool } from 'pg';
import { type App, type AppHandler, guarantees, PermanentError } from 'pubsub-guarantees/app';
import { postgresBinaries, type Project, startProject } from 'pubsub-guarantees-emulator';
import { silent } from '#shared/core/log.ts';
import { parseDescription } from '#shared/desk/core/description.ts';
import { diagnose, type Finding } from '#shared/desk/diagnosis/doctor.ts';
import { openDesk } from '#shared/desk/firestore.ts';
import { COMPILE_CACHE } from '../support/child-processes.ts';

const CLI = join(import.meta.dirname, '../../../shared/src/cli.ts');
const CONFIG = `
database: { prefix: shop }
stores: { postgres: {}, redis: {} }
subscribers:
  fs-once: { topic: orders, once: true }
  fs-inbox: { topic: orders, inbox: true }
  pg-once: { topic: orders, once: true, store: postgres }
  pg-inbox: { topic: orders, inbox: true, store: postgres }
  redis-once: { topic: orders, once: true, store: redis }
  ledger: { topic: entries, inOrder: true }
`;
const DEDUPLICATING = ['fs-inbox', 'fs-once', 'pg-inbox', 'pg-once', 'redis-once'];
const skip =
  (postgresBinaries().length === 0 || spawnSync('redis-server', ['--version']).error !== undefined) &&
  'no postgres or no redis-server on this machine';

describe('a project with Postgres and Redis', { skip }, () => {
  let folder: string;
  let project: Project;
  let pool: Pool;
  let redis: Redis;
  let app: ReturnType<typeof createPostgresApp>;
  let firestoreApp: App;
  let isDeclining = true;
  const createPostgresApp = () => guarantees({ postgres: pool, redis, log: silent });

  before(async () => {
    folder = mkdtempSync(join(tmpdir(), 'desk-stores-'));
    writeFileSync(join(folder, 'pubsub-guarantees.yaml'), CONFIG);
    project = await startProject({ config: join(folder, 'pubsub-guarantees.yaml') });
    pool = new Pool({ connectionString: process.env['DATABASE_URL'] });
    redis = new Redis(process.env['REDIS_URL'] ?? '');
    [app, firestoreApp] = [createPostgresApp(), guarantees({ log: silent })];
    const handler: AppHandler<unknown> = (message) => {
      if (isDeclining && message.json() === 'bad') throw new PermanentError('DECLINED', 'No.');
    };
    for (const name of ['fs-once', 'fs-inbox']) firestoreApp.subscribe(name, handler);
    for (const name of ['pg-once', 'pg-inbox', 'redis-once', 'ledger']) app.subscribe(name, handler);
    await app.publish('orders', 'paid', { dedupId: 'order-1' });
    await app.transaction((transaction) =>
      app.publish('entries', 1, { transaction, sequenceKey: 'account' }),
    );
    await project.idle();
  });
  after(async () => {
    await app.close();
    await Promise.all([pool.end(), redis.quit()]);
    await project.close();
    rmSync(folder, { recursive: true });
  });

  const page = async (path: string): Promise<string> =>
    (await fetch(`${process.env['LOCAL_STACK_CONTROL']}/desk/${path}`)).text();
  const ask = async (path: string) => JSON.parse(await page(`api/v1/${path}`));
  const statesOf = async (dedupId: string): Promise<Record<string, string>> => {
    const { answers } = await ask(`lookup?dedupId=${dedupId}`);
    return Object.fromEntries(
      answers.map(({ consumer, state }: Record<string, string>) => [consumer, state]),
    );
  };
  const everywhere = (value: string) => Object.fromEntries(DEDUPLICATING.map((name) => [name, value]));
  const run = (line: string, env = process.env) =>
    new Promise<Readonly<{ stdout: string; stderr: string }>>((resolve) => {
      const args = ['--conditions=source', CLI, ...line.split(' ')];
      execFile(process.execPath, args, { cwd: folder, env }, (_error, stdout, stderr) =>
        resolve({ stdout, stderr }),
      );
    });
  const postgresLocation = (): string => {
    const { host, pathname } = new URL(process.env['DATABASE_URL'] ?? '');
    return `Postgres at ${host}${pathname}, schema outbox`;
  };

  test('Look up finds a dedupId in each store', async () => {
    assert.deepEqual(await statesOf('order-1'), everywhere('done'));
    assert.deepEqual(await statesOf('order-2'), everywhere('no record'));
    const { rows } = await pool.query(
      'select (select count(*) from claims.claim)::int as claims, (select count(*) from inbox.inbox_message)::int as inbox',
    );
    assert.deepEqual([rows, (await redis.keys('shop:claims:*')).length], [[{ claims: 1, inbox: 1 }], 1]);
  });

  test("the dry run of a retry reads each subscriber's own store", async () => {
    const predictions = async (): Promise<Record<string, string>> => {
      const { deadLetters } = await ask('dead-letters/list');
      const shown = await Promise.all(
        deadLetters.map(({ id }: { id: string }) => ask(`dead-letters/show?id=${id}`)),
      );
      return Object.fromEntries(shown.map(({ consumer, relaunch }) => [consumer, relaunch.class]));
    };
    await app.publish('orders', 'bad', { dedupId: 'order-3' });
    await project.advance('1s');
    assert.deepEqual(await predictions(), everywhere('runs'));
    isDeclining = false;
    await app.publish('orders', 'bad', { dedupId: 'order-3' });
    await project.idle();
    assert.deepEqual(await predictions(), everywhere('duplicate'));
  });

  test('the Outbox page shows and names Postgres, and links to Firestore', async () => {
    const html = await page('outbox/status');
    assert.ok(html.includes(`This is the outbox in ${postgresLocation()}.`), html);
    assert.match(html, /outbox\/status\?consumer=fs-/);
    assert.match(await page('outbox/status?consumer=fs-inbox'), /in Firestore database .*shop-outbox-rows/);
    assert.equal((await ask('outbox/status?consumer=pg-inbox')).database, postgresLocation());
  });

  test('outbox list defaults to Postgres and names it, without the password', async () => {
    const url = new URL(process.env['DATABASE_URL'] ?? '');
    url.password ||= 's3cret';
    assert.deepEqual(await run('outbox list', { ...process.env, DATABASE_URL: url.href }), {
      stdout: 'No blocked streams or failed rows.\n',
      stderr: `Using ${postgresLocation()}.\n`,
    });
  });

  test('without a URL, outbox list does not fall back to Firestore unless it is named', async () => {
    const { FIRESTORE_EMULATOR_HOST, GOOGLE_CLOUD_PROJECT, METADATA_SERVER_DETECTION } = process.env;
    const env = {
      ...COMPILE_CACHE,
      FIRESTORE_EMULATOR_HOST,
      GOOGLE_CLOUD_PROJECT,
      METADATA_SERVER_DETECTION,
    };
    assert.match((await run('outbox list', env)).stderr, /declares Postgres.*set DATABASE_URL/);
    assert.match((await run('outbox list --database other', env)).stderr, /Using Firestore database other/);
  });

  test("Desk lists the app's jobs", async () => {
    app.job('receipt', () => Promise.reject(new PermanentError('NO_PRINTER', 'There is no printer.')));
    await app.enqueue('receipt', { orderId: 1 });
    await project.idle();
    assert.partialDeepStrictEqual((await ask('jobs/list')).jobs, [
      { role: 'receipt', payload: { orderId: 1 } },
    ]);
  });

  const storeFindings = (findings: readonly Finding[]): readonly string[] =>
    findings
      .filter(({ check }) => /^(claims|streams\.counters|redis\.flushed)/.test(check))
      .flatMap(({ check, status, consumers }) => consumers.map((name) => `${name} ${check} ${status}`))
      .toSorted();

  test('the doctor checks each store, and finds the counter of a stream in Postgres', async () => {
    assert.deepEqual(
      storeFindings((await ask('doctor')).findings),
      [
        ...DEDUPLICATING.map((name) => `${name} claims.answer ok`),
        'ledger streams.counters ok',
        'redis-once redis.flushed ok',
      ].toSorted(),
    );
  });

  test('without the URLs, the doctor skips those stores and does not fail', async (t) => {
    const text = await (await fetch(`${process.env['LOCAL_STACK_CONTROL']}/guarantees.json`)).text();
    const { FIRESTORE_EMULATOR_HOST, PUBSUB_EMULATOR_HOST } = process.env;
    const desk = openDesk(parseDescription(text), {
      environment: { FIRESTORE_EMULATOR_HOST, PUBSUB_EMULATOR_HOST },
    });
    t.after(desk.close);
    const { findings } = await diagnose(desk);
    assert.deepEqual(
      findings.filter(({ status }) => status === 'fail'),
      [],
    );
    assert.deepEqual(
      storeFindings(findings).filter((line) => !line.endsWith(' skipped')),
      ['fs-inbox claims.answer ok', 'fs-once claims.answer ok'],
    );
  });

  test("the doctor's summary names each store that it did not check", async () => {
    const { stdout } = await run('desk doctor', {
      ...process.env,
      REDIS_URL: '',
      POSTGRES_URL: '',
      DATABASE_URL: '',
    });
    assert.match(stdout, /Checks: .* Postgres was not checked.* Redis was not checked. Set REDIS_URL/);
    assert.doesNotMatch(await page('doctor'), /not checked/);
  });

  test('lookup finds a stream by the sequenceKey that a transaction was given', async () => {
    const { answers } = await ask('lookup?q=account');
    assert.deepEqual(
      answers.map(({ consumer, foundBy }) => [consumer, foundBy.sequenceKey]),
      [['ledger', 'entries:account']],
    );
  });

  test('the doctor fails if the counter in Postgres is behind its stream', async () => {
    await pool.query('update outbox.outbox_counter set next = 1');
    const { findings } = await ask('doctor?consumer=ledger');
    assert.deepEqual(storeFindings(findings), ['ledger streams.counters fail']);
  });

  test('erase prints the statement that deletes a record from another store', async () => {
    const statementFor = async (name: string): Promise<string> => {
      const { stderr } = await run(`erase --dedup-id order-1 --consumer ${name} --subscription ${name}`);
      return /run `(.*)` there/.exec(stderr)?.[1] ?? assert.fail(stderr);
    };
    for (const name of ['pg-once', 'pg-inbox']) await pool.query(await statementFor(name));
    await redis.del((await statementFor('redis-once')).replace('DEL ', ''));
    assert.deepEqual(await statesOf('order-1'), {
      ...everywhere('no record'),
      'fs-inbox': 'done',
      'fs-once': 'done',
    });
  });

  // This test comes last, because it loses the records in Redis.
  test('after Redis has evicted a record, the doctor says that records may be lost', async () => {
    const flushFinding = async (): Promise<string> => {
      const { findings }: { findings: Finding[] } = await ask('doctor');
      const finding = findings.find(({ check }) => check === 'redis.flushed');
      return `${finding?.status} ${finding?.text}`;
    };
    await redis.config('SET', 'maxmemory-policy', 'volatile-lru');
    await app.publish('orders', 'paid', { dedupId: 'order-9' });
    await project.idle();
    assert.match(await flushFinding(), /^ok Redis has kept its records/);
    assert.equal((await statesOf('order-9'))['redis-once'], 'done');

    // With this limit, Redis evicts every key that has an expiry.
    await redis.config('SET', 'maxmemory', '1');
    await redis.ping();
    await redis.config('SET', 'maxmemory', '0');
    assert.equal((await statesOf('order-9'))['redis-once'], 'no record');
    assert.match(await flushFinding(), /^warn .*records may be lost/);

    await redis.config('SET', 'maxmemory-policy', 'noeviction');
    assert.match(await flushFinding(), /^ok .*records may be lost.*no longer evicts/);
  });
});
