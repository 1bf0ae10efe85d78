/** Tests jobs in a Postgres server with non-default settings and other databases, accounts and writers. */
import assert from 'node:assert/strict';
import { after, before, describe, test, type TestContext } from 'node:test';
import type pg from 'pg';
import { systemClock } from '#shared/core/clock.ts';
import { NOTHING } from '#shared/contracts/jobs/kit.ts';
import { migrate, postgresJobs } from '#shared/jobs/postgres/index.ts';
import { postgresJobViews } from '#shared/jobs/postgres/views.ts';
import { checkRecurrences, RECURRENCE_RULES } from '#shared/jobs/recurrence.ts';
import { recurringJobs } from '#shared/jobs/recurring.ts';
import { silent } from '#shared/core/log.ts';
import {
  needsPostgres,
  postgresBinaries,
  type RunningPostgres,
  startPostgres,
} from '../support/postgres-server.ts';
import { poolOf } from './postgres-jobs.ts';

const [binaries] = postgresBinaries();

describe(
  'the job store works on a shared Postgres server with other isolation levels, accounts and databases',
  needsPostgres,
  suite,
);

function suite(): void {
  let server: RunningPostgres;
  let pool: pg.Pool;
  before(async () => {
    server = await startPostgres(binaries!);
    pool = poolOf(server.config);
    await migrate(pool);
  });
  after(async () => {
    await pool.end();
    await server.close();
  });
  /** Creates a pool with a single connection that never idles out. */
  const connect = (t: TestContext, config: pg.PoolConfig): pg.Pool => {
    const other = poolOf({ ...server.config, max: 1, idleTimeoutMillis: 0, ...config });
    t.after(() => other.end());
    return other;
  };

  test('T35: under REPEATABLE READ, a claim is rejected only if it has concurrency limits', async (t) => {
    const other = connect(t, {});
    await other.query(`set default_transaction_isolation = 'repeatable read'`);
    const store = postgresJobs(other);
    await store.submit([{ role: 'r', kind: 'k', payload: 1 }]);
    const claim = (change: object) => {
      const roles = [{ role: 'r', leaseMs: 30_000, ...change }];
      return store.exchange('w', 1, { ...NOTHING, claim: { roles, limit: 1, suspect: true, ageingMs: 0 } });
    };
    await assert.rejects(claim({ limits: { runningPerKey: 1 } }), {
      code: 'STORE_REFUSED',
      message: /default_transaction_isolation is repeatable read; accepted.*read committed/,
    });
    assert.equal((await claim({})).claimed.length, 1);
  });

  test('T15: a completion that hits a serialization failure succeeds when it is sent again', async () => {
    await migrate(pool, { schema: 'strict' });
    // The trigger fails the job's completion twice: in the batched request, and when the store retries it separately.
    // It counts the calls with a sequence, because a rollback does not reset a sequence.
    await pool.query(`create sequence strict.sent;
      create function strict.fail() returns trigger language plpgsql as $$ begin
        if nextval('strict.sent') <= 2 then raise serialization_failure; end if; return old; end $$;
      create trigger fail before delete on strict.job for each row execute function strict.fail()`);
    const store = postgresJobs(pool, { schema: 'strict' });
    await store.submit([{ role: 'r', kind: 'k', payload: 1 }]);
    const claim = { roles: [{ role: 'r', leaseMs: 30_000 }], limit: 1, suspect: true, ageingMs: 0 };
    const { claimed } = await store.exchange('w', 1, { ...NOTHING, claim });
    const settle = claimed.map((held) => ({ held, ending: { kind: 'done' } as const }));
    await assert.rejects(store.exchange('w', 2, { ...NOTHING, settle }), { code: 'TRANSACTION_CONTENTION' });
    const { settled } = await store.exchange('w', 3, { ...NOTHING, settle });
    assert.deepEqual(settled, [{ kind: 'settled', state: 'done' }]);
  });

  test('T2: a claim request that fails after its commit does not claim a second job', async (t) => {
    const other = connect(t, {});
    const client = await other.connect();
    const send = client.query.bind(client);
    const cancelled = Object.assign(new Error('statement timeout'), { code: '57014' });
    // Injects a timeout into the follow-up query on `job_log`. The store sends that query if a reported job result
    // matches no running job.
    t.mock.method(client, 'query', (text: string, values: unknown[]) =>
      text.includes('job_log') ? Promise.reject(cancelled) : send(text, values),
    );
    client.release();
    const store = postgresJobs(other);
    await store.submit([1, 2].map((payload) => ({ role: 'committed', kind: 'k', payload })));
    const claim = { roles: [{ role: 'committed', leaseMs: 30_000 }], limit: 1, suspect: true, ageingMs: 0 };
    const settle = [{ held: { id: '1', token: '1' }, ending: { kind: 'done' } as const }];
    const known = await store.exchange('committed', 1, { renew: [], settle, claim }).then(
      ({ claimed }) => claimed,
      () => store.adopt('committed', 1),
    );
    assert.deepEqual([known.length, (await postgresJobs(pool).look('committed')).running], [1, 1]);
  });

  test('migrate grants a role once if it is listed twice', async () => {
    await pool.query('create role twice');
    await migrate(pool, { grants: { twice: ['a', 'a'] } });
    const { rows } = await pool.query(`select role from jobs.job_grant where account = 'twice'`);
    assert.deepEqual(rows, [{ role: 'a' }]);
  });

  test('T32: health reports a transaction in another database only after it has written', async (t) => {
    await pool.query('create role elsewhere login');
    const other = connect(t, { database: 'template1', user: 'elsewhere' });
    const holder = async () => (await postgresJobs(pool).vitals(60_000)).snapshot?.holder ?? '';
    await other.query('begin isolation level repeatable read; select 1');
    assert.doesNotMatch(await holder(), /elsewhere/);
    await other.query('select pg_current_xact_id()');
    assert.match(await holder(), /elsewhere/);
  });

  test('the job views list and show a job whose run_at is infinity', async () => {
    await pool.query(`select jobs.enqueue_job('parked', 'k', '1', run_at => 'infinity')`);
    const views = postgresJobViews(pool, 'jobs');
    const [listed] = (await views.list({ role: 'parked', pageSize: 1 })).jobs;
    for (const job of [listed, await views.show(listed!.id)])
      assert.equal(job?.runAt?.toISOString(), '9999-12-31T00:00:00.000Z');
  });

  test('T12: enqueue_job returns one row per job if its key is deleted concurrently', async () => {
    await migrate(pool, { schema: 'racing' });
    const enqueue = `select answer from racing.enqueue_job('r', 'k', '1', key => 'a')`;
    await pool.query(enqueue);
    // Deletes the key while the enqueue builds its result, as a cleanup in another process could.
    await pool.query(`create or replace function racing.state_of_job(job_id bigint) returns text language sql
      as $$ delete from racing.job_key returning 'done' $$`);
    assert.deepEqual((await pool.query(enqueue)).rows, [{ answer: 'repeated' }]);
  });

  test('T30: a recurring job whose role is not granted does not block other recurring jobs', async (t) => {
    await pool.query('create role app login');
    await migrate(pool, { grants: { app: ['granted'] } });
    const store = postgresJobs(connect(t, { user: 'app' }));
    const hourly = { cron: '@hourly', kind: 'k', payload: 1 };
    const list = checkRecurrences('recurring', {
      a: { ...hourly, role: 'denied' },
      b: { ...hourly, role: 'granted' },
    });
    const pass = () =>
      recurringJobs(RECURRENCE_RULES, store, list, { clock: systemClock(), log: silent }).pass();
    await pass();
    await pool.query(`update jobs.job_recurrence set made_at = made_at - interval '2 hours'`);
    assert.deepEqual([...(await pass())], ['granted']);
  });
}
