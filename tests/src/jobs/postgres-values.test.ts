/**
 * Tests unusual values that other programs may write to the job tables, and database setups that occur in production.
 */
import assert from 'node:assert/strict';
import { after, before, describe, type TestContext, test } from 'node:test';
import type pg from 'pg';
import { runJobs } from '#shared/cli/run-jobs.ts';
import { NOTHING } from '#shared/contracts/jobs/kit.ts';
import type { ClaimedJob } from '#shared/jobs/job.ts';
import type { ClaimLimits, Ending } from '#shared/jobs/job-store.ts';
import { jobs } from '#shared/jobs/jobs.ts';
import { migrate, postgresJobs } from '#shared/jobs/postgres/index.ts';
import { postgresJobViews } from '#shared/jobs/postgres/views.ts';
import { readRecording } from '../compatibility/stored/format-2/recordings.ts';
import { postgresBinaries, type RunningPostgres, startPostgres } from '../support/postgres-server.ts';
import { poolOf } from './postgres-jobs.ts';

type Store = ReturnType<typeof postgresJobs>;

const DEAD = { kind: 'dead', error: { code: 'GONE', text: 'gone' } } as const;

async function claim(store: Store, role: string, limits?: ClaimLimits): Promise<readonly ClaimedJob[]> {
  const roles = [{ role, leaseMs: 600_000, ...(limits && { limits }) }];
  const query = { roles, limit: 10, suspect: true, ageingMs: 0 };
  return (await store.exchange(role, 1, { ...NOTHING, claim: query })).claimed;
}
const settle = (store: Store, claimed: readonly ClaimedJob[], ending: Ending) =>
  store.exchange('w', 2, { ...NOTHING, settle: claimed.map((held) => ({ held, ending })) });

const [binaries] = postgresBinaries();

describe('the Postgres job store preserves unusual job values and rejects invalid jobs', {
  skip: binaries === undefined && 'no postgres on this machine',
}, () => {
  let server: RunningPostgres;
  let pool: pg.Pool;
  before(async () => {
    server = await startPostgres(binaries!, { wal_level: 'logical' });
    pool = poolOf(server.config);
    await migrate(pool);
  });
  after(async () => {
    await pool.end();
    await server.close();
  });
  /**
   * Opens another pool. The test does not await `end()`, because that waits for a connection that the store keeps
   * reserved.
   */
  const connect = (t: TestContext, config: pg.PoolConfig): pg.Pool => {
    const other = poolOf({ ...server.config, ...config });
    t.after(() => void other.end());
    return other;
  };
  const enqueueList = (...list: readonly unknown[]) =>
    pool.query('select from jobs.enqueue_jobs($1)', [JSON.stringify(list)]);
  const run = (command: Parameters<typeof runJobs>[1]) => {
    const ports = { queue: jobs(postgresJobs(pool)), views: postgresJobViews(pool, 'jobs') };
    return runJobs({ ...ports, migrate: () => migrate(pool) }, command);
  };

  test('enqueue_jobs honours every documented field', async () => {
    const job = { role: 'list', kind: 'k', payload: 1, priority: 7, max_attempts: 9, limit_key: 'customer' };
    const time = '2040-01-01T00:00:00.000Z';
    await enqueueList(
      { ...job, run_at: time, key: 'k', tracestate: 'a=b' },
      { ...job, at: time, run_at: null },
    );
    const { rows } = await pool.query(
      `select run_at, priority, max_attempts, limit_key from jobs.job where role = 'list'`,
    );
    const row = { run_at: new Date(time), priority: 7, max_attempts: 9, limit_key: 'customer' };
    assert.deepEqual(rows, [row, row]);
  });

  test('enqueue_jobs rejects the whole list if one job is invalid, and identifies that job', async () => {
    const job = { role: 'rejected', kind: 'k', payload: 1 };
    const nested = (depth: number): unknown => JSON.parse('['.repeat(depth) + ']'.repeat(depth));
    for (const [bad, message] of [
      [{ ...job, maxAttempts: 1 }, /^job 2 in the list has the unknown field "maxAttempts". .*max_attempts/],
      [{ ...job, run_at: '2040-01-01', after_ms: 5 }, /^job 2 .* more than one of run_at, at and after_ms/],
      [{ ...job, payload: nested(1_001) }, /^job 2 .* nested more than 1000 levels/],
      ['text', /^job 2 .* not a JSON object/],
    ] as const) {
      await assert.rejects(enqueueList(job, bad), { code: '22023', message });
    }
    assert.equal((await postgresJobs(pool).look('rejected')).ready, 0);
    await enqueueList({ ...job, payload: nested(1_000) });
  });

  test('payload numbers that a double cannot hold keep their digits on every read path', async () => {
    const store = postgresJobs(pool);
    for (const payload of [
      '-9223372036854775807',
      '{"aMs":9007199254740993,"list":[12345678901234567.89,0.1,"1234567890123456789 \\" 1"]}',
      `[1${'0'.repeat(400)},0.${'0'.repeat(400)}1]`,
    ]) {
      await pool.query(`select jobs.enqueue_job('exact', 'k', $1)`, [payload]);
      const claimed = await claim(store, 'exact');
      const [{ id, createdMs }] = claimed as [ClaimedJob];
      assert.equal(typeof createdMs, 'number');
      const adopted = await store.adopt('exact', 1);
      assert.ok((await run({ kind: 'show', id })).lines.includes(`payload   ${payload}`));
      await settle(store, claimed, DEAD);
      const { items } = await store.dead({ role: 'exact', limit: 1 });
      await store.relaunch([id]);
      const relaunched = await claim(store, 'exact');
      await settle(store, relaunched, { kind: 'done' });
      // A handler can pass its payload on to a next job.
      await store.submit([{ role: 'next', kind: 'k', payload: claimed[0]!.payload }]);
      for (const [job] of [claimed, adopted, items, relaunched, await claim(store, 'next')])
        assert.equal(JSON.stringify(job?.payload), payload);
    }
  });

  test('payload numbers written by JavaScript are read back as numbers', async () => {
    const store = postgresJobs(pool);
    const payload = [0.1 + 0.2, 2 ** 60, 1e21, -1.5e300, 5e-324, Number.MAX_SAFE_INTEGER, 0];
    await store.submit([{ role: 'doubles', kind: 'k', payload }]);
    assert.deepEqual((await claim(store, 'doubles'))[0]?.payload, payload);
  });

  test('a stored payload that is nested too deeply breaks neither a claim nor a list', async () => {
    const payload = `${'['.repeat(7_000)}9007199254740993${']'.repeat(7_000)}`;
    const insert = `insert into jobs.job (role, kind, payload, state, run_at) values ('deep', 'k', $1, 0, now())`;
    await pool.query(insert, [payload]);
    const store = postgresJobs(pool);
    const claimed = await claim(store, 'deep');
    await settle(store, claimed, DEAD);
    for (const printed of [
      await run({ kind: 'dead', pageSize: 9 }),
      await run({ kind: 'show', id: claimed[0]!.id }),
    ])
      assert.match(JSON.stringify(printed.object), /not shown: the payload is nested more than 1000/);
  });

  test('error text with characters that the database cannot store is escaped', async (t) => {
    await pool.query(`create database latin encoding 'LATIN1' template template0`);
    const latin = connect(t, { database: 'latin' });
    await migrate(latin);
    for (const [on, text] of [
      [pool, '“x”\\u{d83d}'],
      [latin, '\\u{201c}x\\u{201d}\\u{d83d}'],
    ] as const) {
      const store = postgresJobs(on);
      await store.submit([{ role: 'error', kind: 'k', payload: 1 }]);
      await settle(store, await claim(store, 'error'), {
        kind: 'dead',
        error: { code: 'A\0', text: '“x”\ud83d' },
      });
      const { items } = await store.dead({ role: 'error', limit: 1 });
      assert.deepEqual(items[0]?.reason, { code: 'A\\u{0}', text });
    }
  });

  test("a Cloud SQL IAM account can claim its role's jobs in a schema with a long, hyphenated name", async (t) => {
    const [user, schema] = ['worker-run@shop.iam', 'my-jobs'.padEnd(63, 's')];
    await pool.query(`create role "${user}" login`);
    await migrate(pool, { schema, grants: { [user]: ['iam'] } });
    const store = postgresJobs(connect(t, { user }), { schema });
    await store.submit([{ role: 'iam', kind: 'k', payload: 1 }]);
    await store.wake('iam');
    assert.equal((await claim(store, 'iam', { running: 1 })).length, 1);
    await assert.rejects(store.submit([{ role: 'other', kind: 'k', payload: 1 }]), { code: 'STORE_DENIED' });
  });

  test('expired leases are rescued if the account cannot call the WAL functions', async (t) => {
    await pool.query('create role managed login; revoke execute on function pg_walfile_name from public');
    await migrate(pool, { grants: { managed: ['managed'] } });
    const store = postgresJobs(connect(t, { user: 'managed' }), { rescueAfterStart: '0s' });
    for (const payload of [1, 2]) {
      await store.submit([{ role: 'managed', kind: 'k', payload, maxAttempts: 1 }]);
      await claim(store, 'managed');
      await pool.query(`update jobs.job set lease_until = '2000-01-01' where role = 'managed'`);
      assert.equal((await store.rescue(10)).dead, 1);
    }
  });

  test('the store works on version 4 tables, and their migration keeps jobs and adds replica identities', async (t) => {
    await pool.query('create database published');
    await connect(t, { database: 'published' }).query(
      readRecording({ commit: 'ac5f078a', format: 2 }, 'postgres/schema.sql'),
    );
    const old = connect(t, { database: 'published' });
    await old.query(
      'insert into jobs.job_version select generate_series(1, 4), now() on conflict do nothing',
    );
    const store = postgresJobs(old);
    await store.submit([{ role: 'r', kind: 'k', payload: 1 }]);
    await old.query(`select from jobs.enqueue_job('r', 'k', '2')`);
    await store.submit([{ role: 'own', kind: 'k', payload: 1, maxAttempts: 3 }]);
    // On these tables, a job's limit is converted from its second run on.
    await old.query('update jobs.job set attempts = 1');
    assert.equal((await claim(store, 'own'))[0]?.maxAttempts, 3);
    const running = await claim(store, 'r');
    assert.partialDeepStrictEqual(running, [{ maxAttempts: 100 }, { maxAttempts: 100 }]);
    assert.deepEqual(await store.adopt('r', 1), running);
    await old.query('update jobs.job set attempts = 14');
    await settle(store, running, { kind: 'failed', error: DEAD.error, delayMs: 600_000, counts: true });
    assert.partialDeepStrictEqual(await store.vitals(60_000), { failing: 2, stalled: 2 });
    await old.query(`select from jobs.enqueue_job('r', 'k', '0')`);

    await old.query('create publication capture for all tables');
    await assert.rejects(store.tidy(), /replica identity/);
    await migrate(old);
    await store.tidy();
    await old.query(`select from jobs.enqueue_job('r', 'k', '3');
      select from jobs.enqueue_jobs('[{"role": "r", "kind": "k", "payload": 4}]');
      select from jobs.enqueue_job('r', 'k', '5', max_attempts => 3)`);
    const claimed = await claim(store, 'r', { starts: { most: 9, perMs: 1_000 } });
    assert.deepEqual(
      claimed.map(({ maxAttempts }) => maxAttempts),
      [100, 100, 100, 3],
    );
    const { rows } = await old.query(`select relname from pg_class c
      where relnamespace = 'jobs'::regnamespace and relkind = 'r' and relreplident <> 'f'
        and not exists (select from pg_index where indrelid = c.oid and indisprimary)`);
    assert.deepEqual(rows, []);
  });
});
