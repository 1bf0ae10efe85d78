/** Workers of the previous release and of this tree retry the same jobs through an outage. It needs the Git history. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { MongoClient } from 'mongodb';
import { until } from 'pubsub-guarantees-emulator';
import { silent } from '#shared/core/log.ts';
import { ack } from '#shared/core/outcome.ts';
import type * as Jobs from '#shared/jobs/index.ts';
import type * as Mongodb from '#shared/jobs/mongodb/index.ts';
import type * as Postgres from '#shared/jobs/postgres/index.ts';
import type * as Migrations from '#shared/jobs/postgres/migrations.ts';
import { hasMongod, NO_MONGOD, startMongodb } from '../../support/mongodb-server.ts';
import { needsPostgres, postgresBinaries, startPostgres } from '../../support/postgres-server.ts';
import { PREVIOUS } from '../../support/release-table.ts';
import { checkOutRelease } from '../../support/releases.ts';
import { poolOf } from '../postgres-jobs.ts';

async function partsOf(root: string) {
  const load = <Module>(file: string) => import(join(root, 'shared/src/jobs', file)) as Promise<Module>;
  return {
    ...(await load<typeof Jobs>('index.ts')),
    ...(await load<typeof Mongodb>('mongodb/index.ts')),
    ...(await load<typeof Postgres>('postgres/index.ts')),
    ...(await load<typeof Migrations>('postgres/migrations.ts')),
  };
}
type Parts = Awaited<ReturnType<typeof partsOf>>;
const released = await partsOf(checkOutRelease(PREVIOUS.commit, ['shared/src', 'shared/package.json']));
const current = await partsOf(join(import.meta.dirname, '../../../..'));

type Database = Readonly<{
  storeOf(release: Parts): Jobs.JobStore<never>;
  /** Migrates the tables, if the store needs that. */
  upgrade(): Promise<void>;
  /** Makes every waiting job due. */
  skipWaits(): Promise<unknown>;
}>;

async function openPostgres(t: TestContext): Promise<Database> {
  const server = await startPostgres(postgresBinaries()[0]!);
  const pool = poolOf(server.config);
  t.after(() => pool.end().then(() => server.close()));
  await released.migrate(pool);
  return {
    storeOf: (release) => release.postgresJobs(pool) as never,
    upgrade: () => current.migrate(pool),
    skipWaits: () =>
      pool.query(`update jobs.job set run_at = now() where id in
        (select id from jobs.job where state = 2 for update skip locked)`),
  };
}

async function openMongodb(t: TestContext): Promise<Database> {
  const server = await startMongodb();
  const db = new MongoClient(server.url).db('shop');
  t.after(() => db.client.close().then(server.close));
  await released.migrateMongodbJobs(db);
  return {
    storeOf: (release) => release.mongodbJobs(db) as never,
    upgrade: async () => {},
    skipWaits: () =>
      db.collection('jobs').updateMany({ state: 'waiting' }, { $set: { runAtMs: Date.now() } }),
  };
}

const jobOf = (payload: string, fields: Partial<Jobs.NewJob> = {}): Jobs.NewJob => ({
  role: 'r',
  kind: 'k',
  payload,
  ...fields,
});
/** The previous release retries this error without a limit. */
const OUTAGE = Object.assign(new Error('Service Unavailable'), { status: 503 });
const BUG = new Error('The column is missing.');
const RUNS_PER_PHASE = 5;

for (const [name, open, options] of [
  ['Postgres', openPostgres, needsPostgres],
  ['MongoDB', openMongodb, { skip: !hasMongod() && NO_MONGOD }],
] as const)
  test(
    `no job in ${name} ends in an outage that lasts through a rolling upgrade and its rollback`,
    options,
    async (t) => {
      const { storeOf, upgrade, skipWaits } = await open(t);
      const [oldQueue, newQueue] = [released.jobs(storeOf(released)), current.jobs(storeOf(current))];
      const runs = new Map<unknown, number>();
      const done = new Set<unknown>();
      let isDown = true;
      const k: Jobs.JobHandler = async ({ payload }) => {
        const count = (runs.get(payload) ?? 0) + 1;
        runs.set(payload, count);
        if ((payload as string).startsWith('limit') || ((payload as string).startsWith('dead') && count <= 3))
          throw BUG;
        if (isDown) throw OUTAGE;
        done.add(payload);
        return ack();
      };
      const runWorkers = async (releases: readonly Parts[], isFinished: () => Promise<boolean> | boolean) => {
        const settings = { poll: '10ms', log: silent, drainOnSigterm: false } as const;
        const workers = releases.map((release) =>
          release.worker(storeOf(release), { r: { runTimeout: '1m', handle: { k } } }, settings),
        );
        try {
          const isOver = async (): Promise<boolean> => {
            await skipWaits();
            assert.ok(
              Math.max(0, ...runs.values()) < 100,
              `a job has stopped running: ${[...runs].join(' ')}`,
            );
            return isFinished();
          };
          await until(isOver, () => [...runs].join(' '), 20);
        } finally {
          await Promise.all(workers.map((running) => running.stop()));
        }
      };
      const failMore = (releases: readonly Parts[], payloads: readonly string[]): Promise<void> => {
        const before = new Map(runs);
        return runWorkers(releases, () =>
          payloads.every(
            (payload) => (runs.get(payload) ?? 0) >= (before.get(payload) ?? 0) + RUNS_PER_PHASE,
          ),
        );
      };
      const listDead = async () => (await newQueue.dead()).items;

      await oldQueue.submit(['waiting', 'dead 1', 'dead 2'].map((payload) => jobOf(payload)));
      await runWorkers([released], async () => (await listDead()).length === 2);
      await newQueue.submit([jobOf('new before the upgrade')]);
      await failMore([current], ['waiting', 'new before the upgrade']);
      await upgrade();
      const [first, second] = await listDead();
      await oldQueue.relaunch([first!.id]);
      await newQueue.relaunch([second!.id]);
      await oldQueue.submit([jobOf('old during the rollout'), jobOf('limit 2', { maxAttempts: 2 })]);
      await newQueue.submit([jobOf('new'), jobOf('limit 3', { maxAttempts: 3 })]);

      const survivors = [
        'waiting',
        'dead 1',
        'dead 2',
        'new before the upgrade',
        'old during the rollout',
        'new',
      ];
      for (const releases of [[released, current], [current], [released, current]])
        await failMore(releases, survivors);
      isDown = false;
      await runWorkers([released], () => done.size === survivors.length);
      assert.deepEqual(
        (await listDead()).map(({ payload }) => [payload, runs.get(payload)]),
        [
          ['limit 3', 3],
          ['limit 2', 2],
        ],
      );
    },
  );

test("the SQL of the previous release's migrations is unchanged", () => {
  const { migrations } = released.jobsMigrationPlan('jobs', {});
  assert.deepEqual(current.jobsMigrationPlan('jobs', {}).migrations.slice(0, migrations.length), migrations);
});
