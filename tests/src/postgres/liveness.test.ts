/**
 * Tests that the Postgres stores finish their work and leak no server connection after a connection hangs or a process
 * is paused.
 */
import assert from 'node:assert/strict';
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { after, before, suite, test } from 'node:test';
import { Client, Pool } from 'pg';
import { until } from 'pubsub-guarantees-emulator';
import { silent } from '#shared/core/log.ts';
import { outbox } from '#shared/outbox/outbox.ts';
import { backendReaper, tagStatement } from '#shared/postgres/backend-reaper.ts';
import { connectionsOf } from '#shared/postgres/connection.ts';
import { listenForNotifications } from '#shared/postgres/listen.ts';
import { inTransaction } from '#shared/postgres/transaction.ts';
import { aRecord } from '#shared/fixtures/saga-samples.ts';
import { virtualClock } from '#shared/testing/virtual-clock.ts';
import { poolOf } from '../jobs/postgres-jobs.ts';
import { pgbouncerProgram, startPgbouncer } from '../support/pgbouncer.ts';
import { postgresBinaries, type RunningPostgres, startPostgres } from '../support/postgres-server.ts';
import { type Silence, startProxy } from '../support/proxy.ts';
import { migrateAll, storesIn, workload } from './stores.ts';

const [binaries] = postgresBinaries();
const pgbouncer = pgbouncerProgram();
const CONCURRENT_CASES = 16;

suite('a hung connection or paused process does not block the Postgres stores indefinitely', {
  skip: binaries === undefined && 'no postgres on this machine',
}, () => {
  let server: RunningPostgres;
  let admin: Pool;
  before(async () => {
    assert.ok(binaries !== undefined);
    server = await startPostgres(binaries);
    admin = poolOf(server.config);
  });
  after(async () => {
    await admin.end();
    await server.close();
  });
  const backends = async (condition: string): Promise<number> =>
    (await admin.query(`select from pg_stat_activity where ${condition}`)).rows.length;

  /**
   * Runs the workload, and makes the connection hang at statement number `position`. Returns the number of statements
   * sent. Each workload step is retried for up to two minutes.
   */
  async function runSilencing(position: number, silence: Silence): Promise<number> {
    const schema = `${silence}-${position}`;
    await migrateAll(admin, schema);
    let statements = 0;
    // In the Postgres wire protocol, a simple query starts with Q and an extended query starts with P.
    const proxy = await startProxy(server.port, {
      silenceAt: (chunk) => (/^[QP]/.test(chunk) && (statements += 1) === position ? silence : undefined),
    });
    const pool = new Pool({ ...server.config, port: proxy.port, application_name: schema });
    try {
      for (const step of workload(pool, schema, '1s')) {
        let failure: unknown;
        const succeeds = (): Promise<boolean> =>
          step().then(
            () => true,
            (error: unknown) => ((failure = error), false),
          );
        await until(succeeds, () => `${schema}: ${String(failure)}`, 200);
      }
      assert.equal((await admin.query(`select from "${schema}".effect`)).rows.length, 1, schema);
      // The hung connection's backend must end, even though the proxy keeps its socket to the server open.
      const own = `application_name = '${schema}'`;
      await until(async () => (await backends(own)) <= pool.idleCount, `${schema}: no backend is left`, 200);
      return statements;
    } finally {
      await pool.end();
      await proxy.close();
    }
  }

  test('every store recovers and leaks no server connection if a connection hangs at any statement', async (t) => {
    const statements = await runSilencing(0, 'request');
    assert.ok(statements >= 25, `${statements} statements`);
    t.diagnostic(`${statements} statements`);
    const cases = Array.from({ length: statements }, (_, index) => index + 1)
      .flatMap((position) => (['request', 'reply'] as const).map((silence) => ({ position, silence })))
      .values();
    const run = async (): Promise<void> => {
      for (const { position, silence } of cases) await runSilencing(position, silence);
    };
    await Promise.all(Array.from({ length: CONCURRENT_CASES }, run));
  });

  test('Postgres releases the locks and the transaction of a process that is paused by SIGSTOP', async (t) => {
    await migrateAll(admin, 'stopped');
    const stores = storesIn(admin, 'stopped');
    const { ref } = aRecord();
    const contenders: Readonly<Record<string, () => Promise<unknown>>> = {
      outbox: () => inTransaction(admin, (tx) => outbox(stores.outbox).reserve(tx, { sequenceKey: ref.id })),
      inbox: () => inTransaction(admin, (tx) => stores.sagas.readIn(tx, ref)),
      step: () => stores.records.change(ref, () => ({ answer: undefined })),
    };
    const cases = Object.entries(contenders).map(async ([kind, contend]) => {
      const config = { ...server.config, application_name: kind };
      const child = fork(
        new URL('stopped-process.ts', import.meta.url),
        [JSON.stringify({ config, kind, ref })],
        {
          execArgv: ['--conditions=source'],
        },
      );
      t.after(() => child.kill('SIGKILL'));
      assert.deepEqual((await Promise.race([once(child, 'message'), once(child, 'exit')]))[0], 'locked');
      await contend();
      const open = `application_name = '${kind}' and xact_start is not null`;
      await until(async () => (await backends(open)) === 0, `${kind}: no transaction is left`, 50);
    });
    await Promise.all(cases);
  });

  for (const route of ['directly', 'through PgBouncer']) {
    const skip = route !== 'directly' && pgbouncer === undefined && 'no pgbouncer on this machine';
    test(`a call that times out behind a lock leaves no waiting backend, ${route}`, { skip }, async (t) => {
      const pooler = route === 'directly' ? undefined : await startPgbouncer(pgbouncer ?? '', server, 4);
      const [pool, clock, holder] = [
        poolOf((pooler ?? server).config),
        virtualClock(),
        await admin.connect(),
      ];
      t.after(async () => {
        holder.release(true);
        await pool.end();
        await pooler?.close();
      });
      await holder.query('select pg_advisory_lock(1)');
      const waiting = (): Promise<number> => backends(`wait_event_type = 'Lock'`);
      const call = connectionsOf(pool, clock, 5_000).query('a test', 'select pg_advisory_xact_lock($1)', [1]);
      const rejected = assert.rejects(call, { code: 'STORE_UNAVAILABLE' });
      await until(waiting, 'the call waits');
      await clock.advance(5_000);
      await rejected;
      await until(async () => (await waiting()) === 0, 'no backend waits');
    });
  }

  test('abandoning a client does not terminate a server connection that a pooler has already reclaimed', async () => {
    const pooled = await admin.connect();
    // Behind a pooler, the process ID that the client sees is not the ID of the Postgres backend.
    const abandoned = { processID: 1 };
    await pooled.query(tagStatement(abandoned, 'select 1'));
    const terminated = Promise.withResolvers();
    const query = (text, values) => admin.query(text, values).then(terminated.resolve, terminated.reject);
    backendReaper(query, 1_000, () => false).abandon(abandoned);
    try {
      assert.deepEqual((await terminated.promise).rows, []);
    } finally {
      pooled.release(true);
    }
  });

  test('a connection whose server never responds releases its pool slot', async (t) => {
    let [isSilent, silenced] = [true, 0];
    const proxy = await startProxy(server.port, {
      silenceAt: () => (isSilent ? ((silenced += 1), 'request') : undefined),
    });
    const [pool, clock] = [new Pool({ ...server.config, port: proxy.port, max: 1 }), virtualClock()];
    t.after(() => pool.end().then(proxy.close));
    const { query } = connectionsOf(pool, clock, 5_000);
    t.mock.timers.enable({ apis: ['setTimeout'] });
    const first = assert.rejects(query('a test', 'select 1'), { code: 'STORE_UNAVAILABLE' });
    const queued = query('a test', 'select 1 as one');
    while (pool.totalCount === 0 || silenced === 0) await admin.query('select');
    isSilent = false;
    t.mock.timers.tick(10_000);
    t.mock.timers.reset();
    await first;
    assert.deepEqual(await queued, [{ one: 1 }]);
  });

  test('an unresponsive LISTEN connection is replaced, and does not delay shutdown', async (t) => {
    const proxy = await startProxy(server.port);
    t.after(proxy.close);
    const [clock, stop] = [virtualClock(), new AbortController()];
    const received: (string | undefined)[] = [];
    let opened = 0;
    const open = (): Client => ((opened += 1), new Client({ ...server.config, port: proxy.port }));
    const ports = { open, clock, log: silent, random: () => 0.5 };
    const done = listenForNotifications(ports, 'wake-up', (payload) => received.push(payload), stop.signal);
    await until(() => received.length === 1);
    proxy.silence();
    for (let seconds = 0; seconds < 30; seconds += 1) if (opened === 1) await clock.advance(1_000);
    await until(async () => opened === 2 || (await clock.advance(100), false));
    await until(() => received.length === 2);
    await admin.query(`select pg_notify('wake-up', 'role')`);
    await until(() => received.at(-1) === 'role');
    proxy.silence();
    stop.abort();
    await clock.until(done);
  });

  test("inTransaction keeps a stricter statement_timeout, and restores the session's timeouts afterwards", async (t) => {
    const pool = poolOf({ ...server.config, max: 1, statement_timeout: 90_000 });
    t.after(() => pool.end());
    const limits = `select current_setting('statement_timeout') as statement,
      current_setting('idle_in_transaction_session_timeout') as idle`;
    const inside = await inTransaction(pool, async (tx) => {
      await tx.query('set transaction isolation level serializable');
      return tx.query(limits);
    });
    assert.deepEqual(inside.rows, [{ statement: '90s', idle: '10min' }]);
    assert.deepEqual((await pool.query(limits)).rows, [{ statement: '90s', idle: '0' }]);
  });
});
