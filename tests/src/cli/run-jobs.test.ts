/**
 * Tests the `jobs` commands on a real Postgres. A command runs as a child process if process behavior matters, and in
 * this process if only its effect and output matter.
 */
import assert from 'node:assert/strict';
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, suite, test } from 'node:test';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { readCommandLine } from '#shared/fixtures/command-line.ts';
import type { DatabaseLocation } from '#shared/cli/database-options.ts';
import { openJobs } from '#shared/cli/postgres-jobs.ts';
import { type JobsCommand, runJobs } from '#shared/cli/run-jobs.ts';
import type { CommandOutput } from '#shared/cli/usage.ts';
import { silent } from '#shared/core/log.ts';
import type { NewJob } from '#shared/jobs/job.ts';
import type { Ending, JobStore } from '#shared/jobs/job-store.ts';
import { postgresJobs, type PostgresTransaction } from '#shared/jobs/postgres/index.ts';
import { poolOf } from '../jobs/postgres-jobs.ts';
import { COMPILE_CACHE, end } from '../support/child-processes.ts';
import {
  needsPostgres,
  postgresBinaries,
  type RunningPostgres,
  startPostgres,
} from '../support/postgres-server.ts';
import { withoutTargetLine } from '../support/target-line.ts';

const BIN = fileURLToPath(new URL('../../../shared/bin/pubsub-guarantees.js', import.meta.url));
const SOURCE = pathToFileURL(fileURLToPath(new URL('../../../shared/src/', import.meta.url))).href;

const [binaries] = postgresBinaries();
suite(
  'the jobs commands migrate the tables, and list, relaunch and run jobs in Postgres',
  needsPostgres,
  () => {
    let server: RunningPostgres;
    let pool: ReturnType<typeof poolOf>;
    let store: JobStore<PostgresTransaction>;
    let folder = '';
    let environment: Readonly<Record<string, string>>;
    let call = 0;
    before(async () => {
      folder = await mkdtemp(join(tmpdir(), 'jobs-command-'));
      server = await startPostgres(binaries!);
      const { host, port, user, database } = server.config;
      environment = { DATABASE_URL: `postgresql://${user}@${host}:${port}/${database}` };
      pool = poolOf(server.config);
      store = postgresJobs(pool, { log: silent });
    });
    after(async () => {
      await pool.end();
      await server.close();
      await rm(folder, { recursive: true, force: true });
    });

    const command = (...args: string[]): Promise<Readonly<{ code: number; out: string; err: string }>> =>
      new Promise((resolve) => {
        const env = { ...COMPILE_CACHE, PATH: process.env['PATH'], ...environment };
        execFile(process.execPath, [BIN, 'jobs', ...args], { env, timeout: 240_000 }, (error, out, err) => {
          resolve({
            code: typeof error?.code === 'number' ? error.code : error === null ? 0 : -1,
            out,
            err: withoutTargetLine(err),
          });
        });
      });
    const run = async (...args: string[]): Promise<CommandOutput> => {
      const line = readCommandLine<DatabaseLocation & { command: JobsCommand }>(
        ['jobs', ...args],
        environment,
      );
      assert.ok(line.command.kind !== 'work');
      const { close, ...ports } = await openJobs(line);
      try {
        return await runJobs(ports, line.command);
      } finally {
        await close();
      }
    };
    const textOf = async (...args: string[]): Promise<string> => (await run(...args)).lines.join('\n');
    const enqueued = async (...jobs: readonly NewJob[]): Promise<readonly string[]> =>
      (await store.submit(jobs)).map((one) => ('id' in one ? one.id : one.first));
    /** Claims the next job of `role` and finishes it with the result `ending`, as a worker would. */
    const worked = async (role: string, ending: Ending): Promise<void> => {
      const claim = {
        roles: [{ role, leaseMs: 30_000 }],
        limit: 1,
        suspect: true,
        ageingMs: 60_000,
      };
      const { claimed } = await store.exchange('tester', (call += 1), { renew: [], settle: [], claim });
      const settle = claimed.map(({ id, token }) => ({ held: { id, token }, ending }));
      assert.equal(settle.length, 1);
      await store.exchange('tester', (call += 1), { renew: [], settle });
    };

    test('jobs list reports missing tables in one line, and jobs migrate creates them', async () => {
      const early = await command('list');
      assert.deepEqual([early.code, early.out], [1, '']);
      assert.match(early.err, /^error: Postgres: .* \(STORE_NOT_MIGRATED\)\n$/);
      assert.deepEqual(await command('migrate'), {
        code: 0,
        out: 'The database is up to date.\n',
        err: '',
      });
      await pool.query('create role desk login');
      assert.deepEqual((await run('migrate', '--grant', 'desk=ingest,export')).object, { migrated: true });
      const { rows } = await pool.query('select account, role from jobs.job_grant order by role');
      assert.deepEqual(rows, [
        { account: 'desk', role: 'export' },
        { account: 'desk', role: 'ingest' },
      ]);
    });

    test('jobs migrate --also creates the outbox, inbox, saga and claim tables, and can be repeated', async () => {
      for (let time = 0; time < 2; time += 1) {
        const { object } = await run('migrate', '--also', 'outbox,inbox,sagas,claims');
        assert.deepEqual(object, { migrated: true });
      }
      const { rows } = await pool.query<{ v: number }>(
        `select v from outbox.outbox_version union all select v from inbox.inbox_version
          union all select v from sagas.saga_version union all select v from claims.claim_version`,
      );
      assert.deepEqual(
        rows.map(({ v }) => v),
        [1, 2, 3, 4, 5, 1, 1, 1],
      );
    });

    test('jobs list shows unfinished jobs newest first, with role and state filters and pagination', async () => {
      assert.deepEqual((await run('list')).lines, ['no jobs']);
      const [first = '', second = '', third = ''] = await enqueued(
        { role: 'lists', kind: 'a', payload: 1 },
        { role: 'lists', kind: 'b', payload: 2, after: '1h', priority: 2 },
        { role: 'other', kind: 'c', payload: 3 },
      );
      const { code, out, err } = await command('list', '--role', 'lists');
      assert.deepEqual([code, err], [0, '']);
      const lines = out.split('\n');
      assert.match(lines[0] ?? '', /^ID +ROLE +KIND +STATE +PRIORITY +RUNS +RUN AT$/);
      assert.match(lines[1] ?? '', new RegExp(`^${second} +lists +b +waiting +2 +0/100 +20\\S+Z$`));
      assert.match(lines[2] ?? '', new RegExp(`^${first} +lists +a +ready +5 +0/100 +20\\S+Z$`));
      assert.deepEqual(lines.slice(3), ['']);
      const page = (await run('list', '--page-size', '2', '--json')).object as {
        jobs: readonly { id: string }[];
        nextPageToken: string;
      };
      assert.deepEqual(
        page.jobs.map(({ id }) => id),
        [third, second],
      );
      assert.match(await textOf('list', '--page-size', '2'), new RegExp(`\nmore: --page ${second}$`));
      assert.match(await textOf('list', '--page', page.nextPageToken), new RegExp(`^ID .*\n${first} .*$`));
      assert.match(
        await textOf('list', '--state', 'waiting', '--role', 'lists'),
        new RegExp(`^ID .*\n${second} .*$`),
      );
      await worked('lists', {
        kind: 'failed',
        error: { code: 'GATEWAY_DOWN', text: 'no\nanswer' },
        delayMs: 0,
        counts: true,
      });
      assert.match(await textOf('list', '--role', 'lists'), / 1\/100 .* GATEWAY_DOWN: no\\nanswer$/);
    });

    test("jobs show prints a job's details while it is ready, running and cancelled", async () => {
      const [id = ''] = await enqueued({
        role: 'shows',
        kind: 'scene',
        payload: { scene: 42 },
        key: 'scene 42',
      });
      assert.match(
        await textOf('show', id),
        new RegExp(
          `^id +${id}\nrole +shows\nkind +scene\nstate +ready\npriority +5\nruns +0/100\ncreated .*Z\nrun at .*Z\npayload +\\{"scene":42\\}$`,
        ),
      );
      const claim = { roles: [{ role: 'shows', leaseMs: 30_000 }], limit: 1, suspect: false, ageingMs: 0 };
      const { claimed } = await store.exchange('worker-7', (call += 1), { renew: [], settle: [], claim });
      assert.match(await textOf('show', id), /\nstate +running\n[\s\S]*\nlease +worker-7 until .*Z\n/);
      assert.match(
        await textOf('cancel', id),
        /^requested: the job is running, so its handler will be asked to stop/,
      );
      assert.match(await textOf('show', id), /\nstate +running, to be cancelled\n/);
      const settle = claimed.map(({ token }) => ({
        held: { id, token },
        ending: { kind: 'cancelled' } as const,
      }));
      await store.exchange('worker-7', (call += 1), { renew: [], settle });
      const ended = await textOf('show', id);
      assert.match(ended, /\nstate +cancelled\nruns +1\n/);
      assert.match(ended, /\n\n20\S+Z +cancelled +started after \d+ ms, ran \d+ ms$/);
      assert.doesNotMatch(ended, /payload|lease|run at/);
      assert.match(await textOf('cancel', id), /^tooLate: /);
      assert.deepEqual(await command('show', '999999'), {
        code: 1,
        out: '',
        err: 'error: There is no job 999999, or it ended more than 14 days ago. Use an ID from "jobs list" or "jobs dead". (JOB_UNKNOWN)\n',
      });
    });

    test('jobs dead lists dead jobs with their reasons, and relaunch and discard remove them from the list', async () => {
      assert.deepEqual((await run('dead')).lines, ['no dead jobs']);
      const [one = '', other = ''] = await enqueued(
        { role: 'dies', kind: 'pdf', payload: { page: 1 } },
        { role: 'dies', kind: 'pdf', payload: { page: 2 } },
      );
      for (const text of ['no paper', 'no\u001b[2J ink'])
        await worked('dies', { kind: 'dead', error: { code: 'BAD', text } });
      assert.match(
        await textOf('dead'),
        new RegExp(
          `^ID +ROLE +KIND +RUNS +DIED *\n${other} +dies +pdf +1/100 +20\\S+Z +BAD: no\\\\u001b\\[2J ink\n${one} .* BAD: no paper$`,
        ),
      );
      assert.match(await textOf('dead', '--page-size', '1'), new RegExp(`\nmore: --page ${other}$`));
      assert.match(
        await textOf('show', one),
        /\nstate +dead\n[\s\S]*\npayload +\{"page":1\}\nerror +BAD: no paper\n\n20\S+Z +dead /,
      );
      assert.deepEqual((await run('relaunch', one, '999999')).lines, [
        'relaunched 1 of 2; the other jobs are not dead or do not exist',
      ]);
      assert.match(await textOf('show', one), /\nstate +ready\n[\s\S]*\nruns +0\/100\n/);
      assert.deepEqual((await run('discard', other)).object, { ids: [other], discarded: 1 });
      assert.deepEqual((await run('dead', '--role', 'dies')).lines, ['no dead jobs']);
      assert.equal((await textOf('cancel', one)).split(':')[0], 'cancelled');
    });

    test('jobs health exits with 1 if there is a problem, and jobs tidy reports its deletions', async () => {
      // Uses a high threshold, because the pick-up latency depends on the machine's load.
      const patient = ['--pick-up-p95', '1h'];
      const calm = await run('health', ...patient);
      assert.deepEqual([calm.exitCode, calm.lines[0]], [0, 'ok']);
      await pool.query(
        `insert into jobs.job_sample (at, backlog, xid) select date_trunc('minute', now()) - n * interval '1 minute', 500, 1
         from generate_series(1, 9) n on conflict do nothing`,
      );
      const sick = await command('health', '--backlog-for', '10m', ...patient);
      assert.deepEqual([sick.code, sick.err], [1, '']);
      assert.match(
        sick.out,
        /^BACKLOG: On average, \d+ jobs were waiting for a worker\. The threshold is 100\.\nbacklog +\d+ now, /,
      );
      assert.equal(
        (await run('health', '--backlog-for', '10m', '--backlog', '1000', ...patient)).exitCode,
        0,
      );
      await pool.query(
        `insert into jobs.job_key values (decode('ff', 'hex'), 'r', decode('ff', 'hex'), 1, now() - interval '1 day')`,
      );
      assert.deepEqual((await run('tidy')).lines, ['Deleted keys: 1. Deleted log rows: 0.']);
    });

    for (const signal of ['SIGTERM', 'SIGINT'] as const)
      test(`jobs work runs a module's handlers, and exits with 0 on ${signal}`, async (t) => {
        const module = join(folder, 'handlers.mjs');
        await writeFile(
          module,
          `import { ack } from '${SOURCE}core/outcome.ts';
         export const options = { poll: '50ms' };
         export const roles = {
           works: {
             runTimeout: '1m',
             handle: {
               async sum({ payload }, { transaction }) {
                 await (await transaction()).query('insert into public.sum values ($1)', [payload.left + payload.right]);
                 return ack();
               },
             },
           },
         };`,
        );
        await pool.query('drop table if exists public.sum; create table public.sum (value integer)');
        await enqueued({ role: 'works', kind: 'sum', payload: { left: 40, right: 2 } });
        const env = { ...COMPILE_CACHE, PATH: process.env['PATH'], ...environment };
        const args = [
          BIN,
          'jobs',
          'work',
          module,
          '--concurrency',
          '2',
          '--direct-url',
          environment['DATABASE_URL'] ?? '',
        ];
        const child: ChildProcess = spawn(process.execPath, args, { env, stdio: ['ignore', 'pipe', 'pipe'] });
        t.after(() => end(child));
        let [out, err] = ['', ''];
        child.stdout?.on('data', (data: Buffer) => (out += data.toString()));
        child.stderr?.on('data', (data: Buffer) => (err += data.toString()));
        const closed = once(child, 'close');
        for (;;) {
          const { rows } = await pool.query<{ value: number }>('select value from public.sum');
          if (rows.length > 0) {
            assert.deepEqual(rows, [{ value: 42 }]);
            break;
          }
          assert.equal(child.exitCode, null, err);
          await new Promise((resolve) => setTimeout(resolve, 50));
        }
        child.kill(signal);
        assert.deepEqual(await closed, [0, null], err);
        assert.equal(err, 'Running works with concurrency 2. Stop with Ctrl-C or SIGTERM.\n');
        assert.equal(out, 'The worker has stopped. Its jobs have finished or were returned to the queue.\n');
      });

    test('a jobs command tells the user to install pg if the package is missing', async () => {
      const hook = `import { registerHooks } from 'node:module';
        registerHooks({ resolve(name, context, next) {
          if (name === 'pg') throw Object.assign(new Error('no pg'), { code: 'ERR_MODULE_NOT_FOUND' });
          return next(name, context);
        } });`;
      const args = ['--import', `data:text/javascript,${encodeURIComponent(hook)}`, BIN, 'jobs', 'list'];
      const err = await new Promise<string>((resolve) => {
        const env = { ...COMPILE_CACHE, PATH: process.env['PATH'], ...environment };
        execFile(process.execPath, args, { env, timeout: 240_000 }, (_error, _out, text) => resolve(text));
      });
      assert.match(
        withoutTargetLine(err),
        /^error: Postgres commands need the package pg\. Run "npm install pg"\. Cause: no pg \(CLIENT_MISSING\)\n$/,
      );
    });

    test('jobs work rejects a module that exports no roles, and names the module', async () => {
      const module = join(folder, 'empty.mjs');
      await writeFile(module, 'export const other = 1;');
      const { code, err } = await command('work', module);
      assert.equal(code, 1);
      assert.match(
        err,
        /^error: MODULE is .*, which exports no roles\. Expected: a file .* \(INVALID_OPTION\)\n$/,
      );
    });
  },
);
