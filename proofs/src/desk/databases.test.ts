/** Plans over dead jobs and parked sagas in real databases, with a worker or an orchestrator that does what they ask. */
import assert from 'node:assert/strict';
import { after, type TestContext, test } from 'node:test';
import { MongoClient } from 'mongodb';
import { until } from 'pubsub-guarantees-emulator';
import { sweepPlans } from '../../../shared/src/desk/actions/plan-engine.ts';
import type { Report } from '../../../shared/src/desk/actions/plan-report.ts';
import { parseDescription } from '../../../shared/src/desk/core/description.ts';
import type { Desk } from '../../../shared/src/desk/core/desk.ts';
import { openDesk } from '../../../shared/src/desk/firestore.ts';
import { memoryRecords } from '../../../shared/src/fixtures/desk-records.ts';
import { perform } from '../../../shared/src/desk/perform.ts';
import { progressOf } from '../../../shared/src/desk/plans/plan.ts';
import { PermanentError } from '../../../shared/src/core/errors.ts';
import type { JobStore } from '../../../shared/src/jobs/job-store.ts';
import { migrateMongodbJobs, mongodbJobs } from '../../../shared/src/jobs/mongodb/index.ts';
import { migrate, postgresJobs } from '../../../shared/src/jobs/postgres/index.ts';
import { worker } from '../../../shared/src/jobs/worker.ts';
import { silent } from '../../../shared/src/core/log.ts';
import { ack, deadLetter } from '../../../shared/src/core/outcome.ts';
import { defineSaga } from '../../../shared/src/sagas/definition.ts';
import { EDITOR } from '../../../shared/src/fixtures/desk-world.ts';
import { type Posted, stage } from '../../../shared/src/fixtures/saga-stage.ts';
import { postgresGround } from '../sagas/postgres-ground.ts';
import { hasMongod, NO_MONGOD, startMongodb } from '../servers/mongodb-server.ts';
import { postgresBinaries, startPostgres } from '../servers/postgres-server.ts';

const [binaries] = postgresBinaries();
const server = binaries && (await startPostgres(binaries));
const ground = server && (await postgresGround(server.config, server.close));
after(() => ground?.close());
const skip = server === undefined && 'no postgres on this machine';
const { host, port, user, database } = server?.config ?? {};
const POSTGRES = `postgresql://${user}@${host}:${port}/${database}`;

const DESCRIPTION = JSON.stringify({
  version: 1,
  project: 'shop',
  functions: [],
  orchestrators: [{ consumer: 'trips', topic: 'saga', schema: 'sagas' }],
});

/** The desk as a command opens it, with its own records in memory. */
function deskAt(t: TestContext, url: string | undefined, ports: Partial<Desk> = {}, schema?: string) {
  const environment = { DATABASE_URL: url, JOBS_SCHEMA: schema };
  const opened = openDesk(parseDescription(DESCRIPTION), { environment, log: silent });
  t.after(opened.close);
  const desk = { ...opened, records: memoryRecords(opened.clock), ...ports };
  const ask = async <Result = Report>(name: string, input: object = {}) =>
    (await perform(desk, EDITOR, name, input)).result as Result;
  const apply = async ({ id }: Report) => {
    await ask('plans apply', { id, reason: 'mended' });
    await sweepPlans(desk, { deadline: Infinity, signal: t.signal });
    return progressOf(await ask('plans show', { id }));
  };
  return { ask, apply };
}

async function relaunchAndDiscard<Tx>(t: TestContext, url: string, store: JobStore<Tx>): Promise<void> {
  await store.submit([1, 2, 3].map((payload) => ({ role: 'mail', kind: 'send', payload })));
  let outcome = deadLetter(new PermanentError('BUG', 'it fails'));
  const roles = { mail: { runTimeout: '5m', handle: { send: async () => outcome } } } as const;
  const running = worker(store, roles, { log: silent, poll: '100ms' });
  t.after(() => running.stop());
  const { ask, apply } = deskAt(t, url);
  const all = { role: 'mail' };
  const dead = async () => (await ask<{ jobs: unknown[] }>('jobs list', all)).jobs.length;
  await until(async () => (await dead()) === 3, 'three jobs are dead');

  assert.match(JSON.stringify(await ask('overview')), /"Jobs are dead"/);
  const older = await ask('jobs relaunch', all);
  assert.equal(await apply(await ask('jobs relaunch', all)), '2 pending, 1 failed');
  outcome = ack();
  assert.equal(await apply(older), '2 done, 1 changed');
  assert.deepEqual([await apply(await ask('jobs discard', all)), await dead()], ['1 done', 0]);
}

const OF_JOBS = 'a dead job that dies again stops the canary, and an older plan leaves it alone';

test(`in Postgres ${OF_JOBS}`, { skip }, async (t) => {
  const { pool } = ground!.own;
  await migrate(pool);
  await relaunchAndDiscard(t, POSTGRES, postgresJobs(pool, { log: silent }));
});

test(`in MongoDB ${OF_JOBS}`, { skip: !hasMongod() && NO_MONGOD }, async (t) => {
  const { url, close } = await startMongodb();
  const db = new MongoClient(url).db();
  try {
    await migrateMongodbJobs(db);
    await relaunchAndDiscard(t, url, mongodbJobs(db, { log: silent }));
  } finally {
    // Hooks run in their order, and the server is to outlive its clients.
    t.after(() => db.client.close().then(close));
  }
});

test('parked sagas in Postgres are listed, settled and retried', { skip }, async (t) => {
  const trip = defineSaga('trip', { version: 1 })
    .pivot('flight', { topic: 'flight', do: () => ({}) })
    .retriable('ticket', { topic: 'ticket', do: () => ({}) });
  const sagas = stage(ground!, [trip], 'trips');
  sagas.refusing.add('ticket');
  for (const id of ['a', 'b']) sagas.start(trip, id);
  await sagas.flow();
  const publish = async (call: Posted) => {
    sagas.posted.push(call);
    await sagas.flow();
    return 'id';
  };
  const { ask, apply } = deskAt(t, POSTGRES, { publisher: { publish } });
  const parked = async () => (await ask<{ instances: unknown[] }>('sagas list')).instances.length;
  assert.equal(await parked(), 2);
  assert.match(JSON.stringify(await ask('overview')), /"Sagas of trips are parked"/);

  const settle = { instances: ['trip/a'], step: 'ticket', outcome: 'done' };
  assert.equal(await apply(await ask('sagas settle', settle)), '1 done');
  sagas.refusing.clear();
  assert.equal(await apply(await ask('sagas retry', { saga: 'trip' })), '1 done');
  assert.deepEqual(
    [await parked(), await sagas.effect('ticket', 'a'), await sagas.effect('ticket', 'b')],
    [0, 0, 1],
  );
});

test('missing tables of jobs count as unknown, unless JOBS_SCHEMA is none', { skip }, async (t) => {
  const overview = async (schema: string) =>
    JSON.stringify(await deskAt(t, POSTGRES, {}, schema).ask('overview'));
  assert.match(await overview('misspelt'), /"unread":\["the jobs"\]/);
  assert.doesNotMatch(await overview('none'), /Jobs are dead|the jobs/);
});

test('a DATABASE_URL that cannot serve is named, and its password is not', async (t) => {
  for (const [url, action, message] of [
    [undefined, 'sagas list', /^DATABASE_URL is not set/],
    ['mongodb://127.0.0.1/shop', 'sagas list', /^DATABASE_URL is a URL of MongoDB/],
    ['mongodb://user:secret@', 'jobs list', /^DATABASE_URL is no URL(?!.*secret)/],
  ] as const)
    await assert.rejects(deskAt(t, url).ask(action), { message });
});
