/** The effect of a returned failure on an app's saga steps and jobs. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { Pool } from 'pg';
import { defineSaga, guarantees, refused, retry } from 'pubsub-guarantees/app';
import { startProject, until } from 'pubsub-guarantees-emulator';
import { silent } from '#shared/core/log.ts';
import { needsPostgres } from '../support/postgres-server.ts';

const CONFIG = `stores: { postgres: {} }
subscribers:
  order: { topic: order, later: true }
  stock: { topic: stock, store: postgres, later: true }
  payments: { topic: payments, later: true }
  trip: { topic: trip, later: true }
  hotel: { topic: hotel }
`;

const failure = (): Error => new Error('The service is down.');

test('a returned failure', needsPostgres, async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'step-results-'));
  const config = join(folder, 'pubsub-guarantees.yaml');
  writeFileSync(config, CONFIG);
  const project = await startProject({ config });
  const postgres = new Pool({ connectionString: process.env.DATABASE_URL }).on('error', () => {});
  t.after(async () => {
    await project.close();
    await postgres.end();
    rmSync(folder, { recursive: true });
  });
  const app = guarantees({ postgres, log: silent });

  await t.test('of a step or a compensation rolls it back, and retries it after its delay', async () => {
    await postgres.query('create table moves (name text)');
    const runs: string[] = [];
    const failsFirst = (name: string): boolean => runs.push(name) > 0 && runs.at(-2) !== name;
    const move =
      (name: string) =>
      async (_body, { transaction }) => {
        await transaction.query('insert into moves values ($1)', [name]);
        return failsFirst(name) && retry(failure(), '20s');
      };
    const order = defineSaga('order', { version: 1 })
      .compensable('reserve', { topic: 'stock', do: () => 1, undo: () => 1, replyTimeout: '10m' })
      .pivot('charge', { topic: 'payments', do: () => 1, replyTimeout: '10m' });
    await app
      .saga(order, {
        reserve: { do: move('do'), undo: move('undo') },
        charge: { call: () => (failsFirst('call') ? retry(failure(), '20s') : refused('DECLINED')) },
      })
      .start('a', 1);
    await project.advance('15s');
    assert.deepEqual(runs, ['do']);
    await project.advance('1m');
    assert.deepEqual(runs, ['do', 'do', 'call', 'call', 'undo', 'undo']);
    assert.deepEqual((await postgres.query('table moves')).rows, [{ name: 'do' }, { name: 'undo' }]);
  });

  await t.test('of a step is a dead letter only if no retry can change it', async () => {
    const results = { status: new Response(null, { status: 402 }), uncalled: refused };
    const trip = defineSaga<string>('trip', { version: 1 }).pivot('book', { topic: 'hotel', do: (id) => id });
    const trips = app.saga(trip, { book: { call: (id) => results[id] } });
    for (const id of Object.keys(results)) await trips.start(id, id);
    await project.advance('1s');
    results.status = new Response(null, { status: 200 });
    await project.advance('30s');
    assert.equal((await trips.result('status')).state, 'completed');
    assert.deepEqual(
      project.deadLetters('hotel').map(({ attributes }) => attributes.deadLetterReason),
      ['NO_OUTCOME'],
    );
  });

  await t.test('of a job retries it, and a numeric delay makes it dead', async () => {
    const results = [failure(), new Response(null, { status: 503 }), retry(failure(), 5), undefined];
    app.job('invoice', () => results.shift(), { retry: { min: '1ms', max: '1ms' } });
    await app.enqueue('invoice', 1, { maxAttempts: 5 });
    const deadJobs = async () => (await postgres.query('select code from jobs.job_dead')).rows;
    await until(async () => (await deadJobs()).length > 0);
    assert.deepEqual([await deadJobs(), results.length], [[{ code: 'NO_OUTCOME' }], 1]);
  });
});
