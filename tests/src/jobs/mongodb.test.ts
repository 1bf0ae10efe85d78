/**
 * Tests jobs in a real MongoDB: the store contract and MongoDB-specific failures. If `MONGODB_URL` is set, the contract
 * also runs in that replica set.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test, type TestContext } from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { MongoClient } from 'mongodb';
import { until } from 'pubsub-guarantees-emulator';
import { systemClock } from '#shared/core/clock.ts';
import { countsAsAttempt } from '#shared/core/errors.ts';
import { jobsContract } from '#shared/contracts/jobs/store.ts';
import { ERROR, jobKit, LEASE_MS, NOTHING } from '#shared/contracts/jobs/kit.ts';
import type { HeldJob } from '#shared/jobs/job-store.ts';
import { migrateMongodbJobs, mongodbJobs } from '#shared/jobs/mongodb/index.ts';
import { type Database, createJobDatabase } from '#shared/jobs/mongodb/database.ts';
import { createLeaseOperations } from '#shared/jobs/mongodb/leases.ts';
import { end as endProcess } from '../support/child-processes.ts';
import { startProxy } from '../support/proxy.ts';
import {
  hasMongod,
  mongodbUrl,
  NO_MONGOD,
  type RunningMongodb,
  startMongod,
  startMongodb,
} from '../support/mongodb-server.ts';
import { assertKeepsTrace } from './kept-trace.ts';
import { type OpenMongodbJobs, openMongodbJobs } from './mongodb-jobs.ts';

const CLI = fileURLToPath(new URL('../../../shared/src/cli.ts', import.meta.url));
const PLAIN = { publish: [], enqueue: [] };

const given = process.env['MONGODB_URL'];
if (given !== undefined) jobsContract('the MongoDB of MONGODB_URL', () => openMongodbJobs(given));

describe(
  'the MongoDB job store keeps the job guarantees under concurrent claims, takeovers and restarts',
  { skip: !hasMongod() && NO_MONGOD },
  suites,
);

function suites(): void {
  let server: RunningMongodb;
  let subject: OpenMongodbJobs;
  before(async () => {
    server = await startMongodb(['--setParameter=enableTestCommands=1']);
    subject = await openMongodbJobs(server.url);
  });
  after(() => subject.db.client.close().then(server.close));
  const { roleOf, enqueue, query, claim, settle, running, expire, rescueAll } = jobKit(() => subject);
  const jobOf = (role: string, change = {}) => ({ role, kind: 'k', payload: 1, ...change });
  const renew = async ({ id, token }: HeldJob) =>
    (await subject.store.exchange('w', 1, { renew: [{ id, token, leaseMs: LEASE_MS }], settle: [] }))
      .renewed[0]?.kind;
  const database = (): Database => createJobDatabase(subject.db, 'jobs', systemClock(), 60_000);
  const connect = (t: TestContext, port: number, options = {}) => {
    const client = new MongoClient(mongodbUrl(port), options);
    t.after(() => client.close());
    return client.db(subject.db.databaseName);
  };

  const node = (...args: string[]) =>
    promisify(execFile)(process.execPath, ['--conditions=source', ...args], {
      cwd: import.meta.dirname,
      env: { ...process.env, DATABASE_URL: server.url.replace('/test', `/${subject.db.databaseName}`) },
    });
  /** Runs a Node program with `args`, and waits until `collection` has a document. Rejects if the program fails. */
  const untilWritten = async (t: TestContext, collection: string, ...args: string[]) => {
    const ended = node(...args);
    t.after(() => endProcess(ended.child));
    const written = () => subject.db.collection(collection).findOne({}, { projection: { _id: 0 } });
    await Promise.race([
      ended,
      until(async () => ended.child.exitCode !== null || written(), 'the job is done'),
    ]);
    return { ended, written: await written() };
  };

  jobsContract('MongoDB', () => openMongodbJobs(server.url));

  test('a job keeps the trace context in which it was enqueued', () => assertKeepsTrace(subject.store));

  test("a handler's transaction commits although its lease was renewed meanwhile", async () => {
    const run = await running();
    const begun = await subject.store.begin(run);
    await subject.put(begun.tx, 'renewed');
    assert.equal(await renew(run), 'renewed');
    assert.deepEqual(await begun.commit(PLAIN), { kind: 'settled', state: 'done' });
  });

  test('T7: a transaction cannot commit after its job was taken over, and its session is ended', async () => {
    const run = await running();
    const begun = await subject.store.begin(run);
    await subject.put(begun.tx, 'stale');
    await expire();
    await assert.rejects(begun.commit(PLAIN), { code: 'STORE_UNAVAILABLE' });
    await assert.rejects(subject.put(begun.tx, 'stale'), { name: 'MongoExpiredSessionError' });
    assert.deepEqual(
      [await subject.isThere('stale'), await settle(run, { kind: 'done' })],
      [false, { kind: 'stolen' }],
    );
  });

  test('T7: if the rescue of an expired job crashes halfway, the next rescue completes it', async () => {
    const run = await running();
    await subject.age(LEASE_MS + 1_000);
    const dying = createLeaseOperations(
      { ...database(), replace: () => Promise.reject(new Error('killed')) },
      0,
    );
    await assert.rejects(dying.rescue(100), /killed/);
    assert.equal(await renew(run), 'lost');
    await rescueAll();
    assert.equal((await claim(run.role))[0]?.crashes, 1);
  });

  test('T7: a worker keeps its job if it renews the expired lease while a rescue is in progress', async (t) => {
    const run = await running();
    await subject.age(LEASE_MS + 1_000);
    const db = database();
    const revoke = db.leases.updateOne.bind(db.leases);
    t.mock.method(db.leases, 'updateOne', async (...write: Parameters<typeof revoke>) => {
      assert.equal(await renew(run), 'renewed');
      return revoke(...write);
    });
    await createLeaseOperations(db, 0).rescue(100);
    assert.deepEqual(await settle(run, { kind: 'done' }), { kind: 'settled', state: 'done' });
  });

  test('a transaction that the server aborts counts as an attempt', async () => {
    const begun = await subject.store.begin(await running());
    await subject.put(begun.tx, 'aborted');
    await subject.db.admin().command({ killSessions: [begun.tx.id] });
    const answer = await begun.commit(PLAIN);
    assert.ok(answer.kind === 'refused' && countsAsAttempt(answer.error));
  });

  test('T12: an enqueue returns "repeated" if its job key is committed elsewhere during its transaction', async () => {
    const job = jobOf(roleOf(), { key: 'committed meanwhile' });
    let runs = 0;
    const answers = await subject.db.client.withSession((session) =>
      session.withTransaction(async () => {
        await subject.put(session, 'snapshot');
        if ((runs += 1) === 1) await subject.store.submit([job]);
        return subject.store.write(session, [job]);
      }),
    );
    assert.deepEqual([answers[0]?.kind, runs > 1], ['repeated', true]);
  });

  test('a job that an unfinished transaction has locked does not block lease renewals of other jobs', async (t) => {
    const [locked, other] = [await running(), await running()];
    const session = database().begin();
    t.after(() => session.endSession());
    await database().jobs.updateOne({ _id: Number(locked.id) }, { $set: { state: 'done' } }, { session });
    const { renewed, settled } = await subject.store.exchange('w', 1, {
      renew: [{ ...other, leaseMs: LEASE_MS }],
      settle: [{ held: locked, ending: { kind: 'released' } }],
    });
    assert.deepEqual([renewed[0]?.kind, settled[0]?.kind], ['renewed', 'refused']);
  });

  test("T2: looking up a worker's claimed jobs fails while a majority has not confirmed the claim", async () => {
    const role = roleOf();
    await enqueue(jobOf(role));
    const lag = (mode: 'alwaysOn' | 'off') =>
      subject.db.admin().command({ configureFailPoint: 'disableSnapshotting', mode });
    await lag('alwaysOn');
    const claiming = subject.store.exchange('lagging', 1, { ...NOTHING, claim: query(role) });
    try {
      await until(async () => (await subject.store.look(role)).running, 'the primary has the claim');
      const hasty = mongodbJobs(subject.db, { ...subject.options, callTimeout: '500ms' });
      await assert.rejects(hasty.adopt('lagging', 1), { code: 'STORE_UNAVAILABLE' });
    } finally {
      await lag('off');
    }
    assert.deepEqual(await subject.store.adopt('lagging', 1), (await claiming).claimed);
  });

  test('if the outbox throws, commit returns "refused" with that error', async () => {
    const error = new TypeError('a bug');
    const store = mongodbJobs(subject.db, {
      ...subject.options,
      outbox: { add: () => Promise.reject(error) },
    });
    const publish = [{ topic: 't', data: Buffer.from('x'), attributes: {} }];
    const begun = await store.begin(await running());
    assert.deepEqual(await begun.commit({ publish, enqueue: [] }), { kind: 'refused', error });
  });

  test('T18: the next claim finds a job that committed after newer jobs', async () => {
    const role = roleOf();
    await subject.transact(async (session) => {
      await subject.store.write(session, [jobOf(role, { payload: 'early' })]);
      await enqueue(jobOf(role));
      assert.equal((await claim(role)).length, 1);
    });
    assert.equal((await claim(role))[0]?.payload, 'early');
  });

  test('T35: an uncommitted claim for a role with a concurrency limit does not block other roles', async (t) => {
    const [limited, free] = [roleOf(), roleOf()];
    await enqueue(jobOf(limited), jobOf(free));
    const session = database().begin();
    t.after(() => session.endSession());
    await database().numbers.insertOne({ _id: `claims ${limited}`, n: 1 }, { session });
    const roles = [{ role: limited, leaseMs: LEASE_MS, limits: { running: 1 } }, ...query(free).roles];
    assert.deepEqual(
      (await claim(free, { roles })).map(({ role }) => role),
      [free],
    );
  });

  test('T31: a hung request times out, and the store continues on another connection', async (t) => {
    const proxy = await startProxy(server.port);
    t.after(() => proxy.close());
    const store = mongodbJobs(connect(t, proxy.port, { serverSelectionTimeoutMS: 1_000 }), {
      ...subject.options,
      callTimeout: '1s',
    });
    const ask = () => store.exchange('w', 1, { ...NOTHING, claim: query('none') });
    const answers = () => until(() => ask().catch(() => false), 'the store answers');
    await answers();
    proxy.dropReplies();
    await assert.rejects(ask(), { code: 'STORE_UNAVAILABLE' });
    await answers();
  });

  test("every commit uses a journaled majority write concern, even if the client's is weaker", async (t) => {
    const db = connect(t, server.port, { monitorCommands: true, w: 1, journal: false });
    const concerns = new Set<string>();
    db.client.on('commandStarted', ({ commandName, command }) => {
      const isWrite =
        /^(insert|update|delete|findAndModify)$/.test(commandName) && !('autocommit' in command);
      if (isWrite || commandName === 'commitTransaction')
        concerns.add(JSON.stringify(command['writeConcern'], ['w', 'j']));
    });
    const [store, role] = [mongodbJobs(db, subject.options), roleOf()];
    await store.submit([jobOf(role)]);
    await (await store.begin((await claim(role, {}, store))[0]!)).commit(PLAIN);
    await store.tidy();
    assert.deepEqual([...concerns], ['{"w":"majority","j":true}']);
  });

  test('T25: the store rejects unmigrated collections and a session without a transaction', async () => {
    await assert.rejects(mongodbJobs(subject.db, { ...subject.options, collection: 'other' }).look(), {
      code: 'STORE_NOT_MIGRATED',
    });
    const outside = subject.db.client.withSession((session) => subject.store.write(session, [jobOf('r')]));
    await assert.rejects(outside, { code: 'INVALID_OPTION' });
  });

  test('the jobs commands show, relaunch and list a job in MongoDB', async () => {
    const command = async (...words: string[]) => (await node(CLI, 'jobs', ...words)).stdout;
    const run = await running({ payload: { $scene: 42 } });
    await settle(run, { kind: 'dead', error: ERROR });
    assert.match(await command('show', run.id), /state +dead.*\{"\$scene":42\}.*BROKEN/s);
    assert.match(await command('relaunch', run.id), /relaunched 1 of 1/);
    assert.match(await command('list', '--role', run.role), new RegExp(`${run.id} +${run.role} +k +ready`));
  });

  test('"jobs work" runs a module\'s handlers and exits with code 0 on SIGTERM', async (t) => {
    const folder = await mkdtemp(join(tmpdir(), 'jobs-work-'));
    t.after(() => rm(folder, { recursive: true }));
    const module = join(folder, 'handlers.mjs');
    await writeFile(
      module,
      `import { ack } from '${import.meta.resolve('../../../shared/src/core/outcome.ts')}';
      export function roles(db) {
        async function k({ payload }, { transaction }) {
          await db.collection('worked').insertOne({ payload }, { session: await transaction() });
          return ack();
        }
        return { works: { runTimeout: '1m', handle: { k } } };
      }`,
    );
    await enqueue(jobOf('works'));
    const { ended, written } = await untilWritten(t, 'worked', CLI, 'jobs', 'work', module);
    assert.deepEqual(written, { payload: 1 });
    ended.child.kill('SIGTERM');
    assert.match((await ended).stdout, /^The worker has stopped\. /);
  });

  test('the MongoDB example in docs/low-level/jobs.md runs its job', async (t) => {
    const page = await readFile(new URL('../../../docs/low-level/jobs.md', import.meta.url), 'utf8');
    const [, example = ''] = /## MongoDB\n.*?```ts\n(.*?)```/s.exec(page) ?? [];
    const { written } = await untilWritten(t, 'results', '--input-type=module', '--eval', example);
    assert.deepEqual(written, { scene: 42 });
  });

  test('the store rejects a standalone server, even with collections restored from a replica set', async (t) => {
    const standalone = await startMongod();
    const db = connect(t, standalone.port);
    t.after(() => standalone.close());
    const refusal = { code: 'INVALID_OPTION', message: /standalone server.*Expected: a replica set/ };
    await assert.rejects(migrateMongodbJobs(db), refusal);
    const { numbers } = database();
    await db.collection<{ _id: string }>(numbers.collectionName).insertMany(await numbers.find().toArray());
    await assert.rejects(mongodbJobs(db, subject.options).look(), refusal);
  });

  test('T19, T28: after MongoDB restarts, expired leases get a grace period and listeners reconnect', async (t) => {
    const store = mongodbJobs(subject.db, { ...subject.options, rescueAfterStart: '1h' });
    const [end, heard] = [new AbortController(), new Set<string | undefined>()];
    const listening = store.listen?.((role) => heard.add(role), end.signal);
    t.after(async () => {
      end.abort();
      await listening;
    });
    await until(() => heard.has(undefined), 'the store listens');
    const run = await running();
    await subject.age(LEASE_MS + 1_000);
    // Simulates a primary that was elected long before the kill.
    await database().numbers.updateMany({ _id: /^election / }, { $set: { n: 0 } });
    const begun = await store.begin(run);
    await subject.put(begun.tx, 'interrupted');
    await server.kill();
    const late = mongodbJobs(connect(t, server.port, { serverSelectionTimeoutMS: 500 }), subject.options);
    await assert.rejects(late.look(), { code: 'STORE_UNAVAILABLE' });
    await server.restart();
    await until(() => late.look().catch(() => false), 'a store that began during the outage answers');
    await until(
      () =>
        store.wake('again').then(
          () => heard.has('again'),
          () => false,
        ),
      'a wake-up arrives',
    );
    await assert.rejects(begun.commit(PLAIN), { code: 'STORE_UNAVAILABLE' }, 'this uses up no attempt');
    assert.equal((await store.rescue(100)).rescued, 0);
    assert.equal(await renew(run), 'renewed');
  });

  test('a claim reads few index entries, even if thousands of other jobs are ready', async (t) => {
    const [crowd, rare] = [roleOf(), roleOf()];
    await enqueue(...Array.from({ length: 2_000 }, () => jobOf(crowd, { limitKey: 'crowd' })));
    await enqueue(jobOf(rare), jobOf(crowd, { limitKey: 'late' }));
    const scanned = async (): Promise<number> => {
      const { queryExecutor } = (await subject.db.admin().serverStatus())['metrics'];
      return queryExecutor.scanned + queryExecutor.scannedObjects;
    };
    const first = await scanned();
    const roles = [{ role: crowd, leaseMs: LEASE_MS, limits: { runningPerKey: 1 } }];
    const claims = [await claim(crowd), await claim(rare), await claim(crowd, { roles })];
    const read = (await scanned()) - first;
    t.diagnostic(`${read} index entries and documents`);
    assert.deepEqual(
      claims.map(({ length }) => length),
      [10, 1, 1],
    );
    assert.ok(read <= 500, `${read} index entries and documents`);
  });

  test('T35: a claim fetches few more job documents than its concurrency limits let it run', async (t) => {
    const db = connect(t, server.port, { monitorCommands: true });
    let fetched = 0;
    db.client.on('commandSucceeded', ({ reply }) => {
      fetched += (reply as { cursor?: { firstBatch?: unknown[] } }).cursor?.firstBatch?.length ?? 0;
    });
    for (const limits of [{ runningPerKey: 1 }, { running: 20, runningPerKey: 15 }]) {
      const role = roleOf();
      await enqueue(...Array.from({ length: 300 }, (_, n) => jobOf(role, { limitKey: `key ${n % 20}` })));
      fetched = 0;
      const roles = [{ role, leaseMs: LEASE_MS, limits }];
      assert.equal((await claim(role, { roles, limit: 30 }, mongodbJobs(db, subject.options))).length, 20);
      assert.ok(fetched <= 50, `${fetched} documents`);
    }
  });

  test('a claim that keeps losing its job to other workers returns before its time limit', async () => {
    const role = roleOf();
    await enqueue(jobOf(role));
    let nowMs = 0;
    const db = createJobDatabase(subject.db, 'jobs', { ...systemClock(), monotonic: () => nowMs }, 60_000);
    const replace = async (): Promise<boolean> => {
      nowMs += 20_000;
      return false;
    };
    assert.deepEqual(await claim(role, {}, createLeaseOperations({ ...db, replace }, 0)), []);
  });

  for (const [does, slow, stepMs, limits, expected] of [
    ['takes no job after its time limit', 'primary', 60_000, undefined, 0],
    ['commits nothing after its time limit', 'replace', 60_000, { running: 9 }, 0],
    [
      'commits only some jobs if its time limit is too short for all of them',
      'replace',
      20_000,
      { running: 9 },
      2,
    ],
  ] as const) {
    test(`T31: a claim ${does}`, async () => {
      const role = roleOf();
      await enqueue(...Array.from({ length: 5 }, () => jobOf(role)));
      let nowMs = 0;
      const db = createJobDatabase(subject.db, 'jobs', { ...systemClock(), monotonic: () => nowMs }, 60_000);
      const step = (...write: Parameters<Database['replace']>) => {
        nowMs += stepMs;
        return slow === 'primary' ? db.primary() : db.replace(...write);
      };
      const roles = [{ role, leaseMs: LEASE_MS, ...(limits && { limits }) }];
      const claiming = claim(role, { roles }, createLeaseOperations({ ...db, [slow]: step }, 0));
      await (expected === 0 ? assert.rejects(claiming, { code: 'STORE_UNAVAILABLE' }) : claiming);
      assert.equal((await subject.store.look(role)).running, expected);
    });
  }
}
