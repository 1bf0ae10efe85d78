/**
 * Tests jobs in a real MongoDB under contention, unresponsive connections and primary elections, and with unusual
 * client settings.
 */
import assert from 'node:assert/strict';
import { after, before, describe, type TestContext, test } from 'node:test';
import { Long, MongoClient, type MongoClientOptions } from 'mongodb';
import { until } from 'pubsub-guarantees-emulator';
import { codeOf, countsAsAttempt } from '#shared/core/errors.ts';
import { jobKit, LEASE_MS } from '#shared/contracts/jobs/kit.ts';
import type { ClaimedJob } from '#shared/jobs/job.ts';
import { migrateMongodbJobs, mongodbJobs } from '#shared/jobs/mongodb/index.ts';
import { collectionsOf } from '#shared/jobs/mongodb/documents.ts';
import { jobError } from '#shared/jobs/outcome.ts';
import { startProxy } from '../support/proxy.ts';
import {
  hasMongod,
  mongodbUrl,
  NO_MONGOD,
  type RunningMongodb,
  startMongodb,
} from '../support/mongodb-server.ts';
import { type OpenMongodbJobs, openMongodbJobs } from './mongodb-jobs.ts';

const PLAIN = { publish: [], enqueue: [] };

describe('the MongoDB job store recovers from write conflicts, hung connections and elections', {
  skip: !hasMongod() && NO_MONGOD,
}, () => {
  let server: RunningMongodb;
  let subject: OpenMongodbJobs;
  before(async () => {
    server = await startMongodb();
    subject = await openMongodbJobs(server.url);
  });
  after(() => subject.db.client.close().then(server.close));
  const { roleOf, claim, settle, running, rescueAll } = jobKit(() => subject);
  const connect = (t: TestContext, port: number, options: MongoClientOptions) => {
    const client = new MongoClient(mongodbUrl(port), options);
    t.after(() => client.close());
    return client.db(subject.db.databaseName);
  };
  const errorOf = (work: Promise<unknown>): Promise<unknown> =>
    work.then(
      () => assert.fail('expected an error'),
      (error: unknown) => error,
    );
  /** Opens a transaction that locks the job, like that of a worker whose commit was lost. */
  const lock = async (t: TestContext, { id }: ClaimedJob) => {
    const session = subject.db.client.startSession();
    t.after(() => session.endSession());
    session.startTransaction();
    const { jobs } = collectionsOf(subject.db, 'jobs');
    await jobs.updateOne({ _id: Number(id) }, { $set: { state: 'done' } }, { session });
    return session;
  };
  const connectThroughProxy = async (t: TestContext, options: MongoClientOptions = {}) => {
    const proxy = await startProxy(server.port);
    t.after(() => proxy.close());
    const db = connect(t, proxy.port, { serverSelectionTimeoutMS: 500, ...options });
    const open = new Set<unknown>();
    db.client.on('connectionReady', ({ connectionId }) => open.add(connectionId));
    db.client.on('connectionClosed', ({ connectionId }) => open.delete(connectionId));
    const store = mongodbJobs(db, { ...subject.options, callTimeout: '500ms' });
    await until(() => store.look().catch(() => false), 'the store responds');
    return { proxy, db, open, store };
  };

  test('a write conflict with another worker does not count as an attempt, but an aborted transaction does', async (t) => {
    const run = await running();
    await lock(t, run);
    const { tx, rollback } = await subject.store.begin(await running());
    t.after(rollback);
    const { jobs } = collectionsOf(subject.db, 'jobs');
    const write = () => jobs.updateOne({ _id: Number(run.id) }, { $set: { kind: 'x' } }, { session: tx });
    assert.equal(countsAsAttempt(await errorOf(write())), false);
    assert.equal(countsAsAttempt(await errorOf(write())), true);
  });

  test('a job locked by an open transaction does not delay the rescue of other expired jobs', async (t) => {
    const [locked, crashed] = [await running(), await running()];
    const session = await lock(t, locked);
    assert.equal((await settle(locked, { kind: 'released' }))?.kind, 'refused');
    await session.endSession();
    await subject.age(LEASE_MS + 1_000);
    const again = await lock(t, locked);
    await subject.store.rescue(100);
    assert.equal((await claim(crashed.role))[0]?.crashes, 1);
    await again.endSession();
    await rescueAll();
    const [next] = await claim(locked.role);
    assert.deepEqual([next?.crashes, next?.attempt], [0, 1]);
  });

  test('the store closes connections that stop responding, and wake-up notifications resume', async (t) => {
    const { proxy, open, store } = await connectThroughProxy(t);
    const [stop, heard] = [new AbortController(), [] as (string | undefined)[]];
    const listening = store.listen?.((role) => heard.push(role), stop.signal);
    t.after(() => (stop.abort(), listening));
    await until(() => heard.length > 0, 'the store listens');
    const respond = () => until(() => store.look().catch(() => false), 'the store responds');
    for (const call of [() => store.wake('lost'), () => store.dead({ limit: 1 })]) {
      await respond();
      const silent = [...open];
      proxy.dropReplies();
      await assert.rejects(call(), { code: 'STORE_UNAVAILABLE' });
      await until(() => silent.every((id) => !open.has(id)), 'all silent connections are closed');
    }
    await until(() => subject.store.wake('again').then(() => heard.includes('again')), 'a wake-up arrives');
  });

  test('a commit that never returns is abandoned, and its session is ended', async (t) => {
    const options = { monitorCommands: true, socketTimeoutMS: 2_000 };
    const { proxy, db, store } = await connectThroughProxy(t, options);
    const { tx, commit } = await store.begin(await running());
    db.client.on(
      'commandStarted',
      ({ commandName }) => commandName === 'commitTransaction' && proxy.dropReplies(),
    );
    await assert.rejects(commit(PLAIN), { code: 'STORE_UNAVAILABLE' });
    await until(() => tx.hasEnded, 'the session has ended');
  });

  test('the store works with the strict Stable API, and uses indexes and server time limits', async (t) => {
    const serverApi = { version: '1', strict: true, deprecationErrors: true } as const;
    const db = connect(t, server.port, { serverApi, monitorCommands: true });
    await migrateMongodbJobs(db);
    const [store, role] = [mongodbJobs(db, subject.options), roleOf()];
    await store.submit(
      Array.from({ length: 1_000 }, (_, n) => ({ role, kind: 'k', payload: n, key: `${n}` })),
    );
    const scanned = async (): Promise<number> =>
      (await subject.db.admin().serverStatus())['metrics'].queryExecutor.scannedObjects;
    const unlimited = new Set<string>();
    db.client.on('commandStarted', ({ commandName, command }) => {
      if (!('maxTimeMS' in command)) unlimited.add(commandName);
    });
    const first = await scanned();
    const answers = await store.submit(['1', 'new'].map((key) => ({ role, kind: 'k', payload: 1, key })));
    await store.tidy();
    const depths = await store.look();
    const read = (await scanned()) - first;
    await store.vitals(60_000);
    assert.deepEqual(
      answers.map(({ kind }) => kind),
      ['repeated', 'enqueued'],
    );
    assert.ok(read < 100, `${read} documents`);
    assert.ok((await scanned()) - first < 1_500, 'health reads the ready jobs once');
    assert.deepEqual(depths, await subject.store.look());
    assert.deepEqual([...unlimited], ['hello']);
  });

  test('job IDs above 32 bits stay exact with the driver options useBigInt64 and promoteLongs', async (t) => {
    for (const [n, options] of [{ useBigInt64: true }, { promoteLongs: false }].entries()) {
      const lastId = 2 ** (40 + n);
      await subject.db
        .collection<{ _id: string }>('jobs_number')
        .updateMany({ _id: { $in: ['last ID', 'version'] } }, [
          {
            $set: {
              n: { $cond: [{ $eq: ['$_id', 'version'] }, { $toLong: '$n' }, Long.fromNumber(lastId)] },
            },
          },
        ]);
      const [store, role] = [mongodbJobs(connect(t, server.port, options), subject.options), roleOf()];
      await store.submit([{ role, kind: 'k', payload: Number.MAX_SAFE_INTEGER }]);
      const [run] = await claim(role, {}, store);
      assert.deepEqual([run?.id, run?.payload], [String(lastId + 1), Number.MAX_SAFE_INTEGER]);
      const error = jobError(new Error('NUL \0, half an emoji \ud83d, $dollar'));
      await settle(run!, { kind: 'dead', error });
      assert.deepEqual((await store.dead({ role, limit: 1 })).items[0]?.reason, error);
    }
  });

  test("an outage uses no attempt if it fails the store's own calls, but uses one if it fails the handler's", async (t) => {
    const run = await running();
    const db = connect(t, server.port, { serverSelectionTimeoutMS: 100 });
    const store = mongodbJobs(db, subject.options);
    const { tx, commit } = await store.begin(run);
    const job = { role: roleOf(), kind: 'k', payload: 1 };
    await server.kill();
    t.after(() => server.restart());
    const calls = [
      () => store.submit([job]),
      () => store.write(tx, [job]),
      () => store.begin(run),
      () => commit(PLAIN),
    ];
    for (const call of calls) {
      const error = await errorOf(call());
      assert.deepEqual([codeOf(error), countsAsAttempt(error)], ['STORE_UNAVAILABLE', false]);
    }
    assert.equal(countsAsAttempt(await errorOf(db.command({ ping: 1 }))), true);
  });
});
