/** Plans over the dead table of a real Postgres, with a worker that runs what they relaunch. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { until } from 'pubsub-guarantees-emulator';
import { systemClock } from '../../../shared/src/clock.ts';
import { memoryRecords } from '../../../shared/src/desk/memory.ts';
import { perform } from '../../../shared/src/desk/perform.ts';
import { sweepPlans } from '../../../shared/src/desk/actions/plan-engine.ts';
import { progressOf } from '../../../shared/src/desk/plans/plan.ts';
import type { Report } from '../../../shared/src/desk/actions/plan-report.ts';
import { jobsAt } from '../../../shared/src/desk/postgres-jobs.ts';
import { PermanentError } from '../../../shared/src/errors.ts';
import { migrate, postgresJobs } from '../../../shared/src/jobs/postgres.ts';
import { worker } from '../../../shared/src/jobs/worker.ts';
import { silent } from '../../../shared/src/log.ts';
import { ack, deadLetter } from '../../../shared/src/outcome.ts';
import { deskWorld, EDITOR } from '../../../shared/src/testing/desk-world.ts';
import { poolOf } from '../jobs/postgres-jobs.ts';
import { postgresBinaries, startPostgres } from '../servers/postgres-server.ts';

const [binaries] = postgresBinaries();
const skip = binaries === undefined && 'no postgres on this machine';

test('a dead job that dies again stops the canary, and an older plan leaves it alone', {
  skip,
}, async (t) => {
  const server = await startPostgres(binaries!);
  const { host, port, user, database } = server.config;
  const pool = poolOf(server.config);
  await migrate(pool);
  const store = postgresJobs(pool, { log: silent });
  await store.submit([1, 2, 3].map((payload) => ({ role: 'mail', kind: 'send', payload })));
  let outcome = deadLetter(new PermanentError('BUG', 'it fails'));
  const running = worker(
    store,
    { mail: { runTimeout: '5m', handle: { send: async () => outcome } } },
    { log: silent },
  );
  const jobs = jobsAt(`postgresql://${user}@${host}:${port}/${database}`, 'jobs');
  t.after(async () => {
    await running.stop();
    await Promise.all([pool.end(), jobs.close()]);
    await server.close();
  });
  const clock = systemClock();
  const desk = { ...deskWorld().desk, clock, records: memoryRecords(clock), jobs: async () => jobs };
  const ask = async <Result = Report>(name: string, input: object) =>
    (await perform(desk, EDITOR, name, input)).result as Result;
  const apply = async ({ id }: Report) => {
    await ask('plans apply', { id, reason: 'mended' });
    await sweepPlans(desk, { deadline: Infinity, signal: t.signal });
    return progressOf(await ask('plans show', { id }));
  };
  const all = { role: 'mail' };
  const dead = async () => (await ask<{ jobs: unknown[] }>('jobs list', all)).jobs.length;
  await until(
    async () => (await dead()) === 3,
    () => 'three jobs are dead',
  );

  assert.match(JSON.stringify(await ask('overview', {})), /"Jobs are dead"/);
  const older = await ask('jobs relaunch', all);
  assert.equal(await apply(await ask('jobs relaunch', all)), '2 pending, 1 failed');
  outcome = ack();
  assert.equal(await apply(older), '2 done, 1 changed');
  assert.deepEqual([await apply(await ask('jobs discard', all)), await dead()], ['1 done', 0]);
});
