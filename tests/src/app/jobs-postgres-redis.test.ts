/** Jobs, claim stores, schemas, readiness and the shutdown of `guarantees()`, with real Postgres and Redis. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { after, describe, test } from 'node:test';
import { Redis } from 'ioredis';
import { Pool } from 'pg';
import { PermanentError } from 'pubsub-guarantees/app';
import { until } from 'pubsub-guarantees-emulator';
import { z } from 'zod';
import { needsRedis } from '../support/redis-server.ts';
import { needsPostgres } from '../support/postgres-server.ts';
import { open, settled, startSuite, takeDeadLetters } from './suite.ts';

const CONFIG = `
stores: { postgres: {}, redis: {} }
subscribers:
  in-redis: { topic: clicks, once: true, store: redis }
  in-postgres: { topic: clicks, once: true, store: postgres }
  typed: { topic: orders }
`;

const skip = needsPostgres.skip || needsRedis.skip;
const suite = skip ? undefined : await startSuite(CONFIG);

describe('jobs and stores of an app', { skip }, () => {
  const { pubsub } = suite!;
  const postgres = new Pool({ connectionString: process.env.DATABASE_URL }).on('error', () => {});
  const redis = new Redis(process.env.REDIS_URL).on('error', () => {});
  after(() => (redis.disconnect(), postgres.end()));
  const Order = z.object({ id: z.string(), cents: z.number().default(0) });
  const countJobs = async (name) =>
    (await postgres.query('select count(*)::int as n from jobs.job where role = $1', [name])).rows[0].n;

  test('a job commits with its transaction, and a repeated key adds nothing', async (t) => {
    const app = open(t, { postgres, schemas: { receipt: Order } });
    const rolledBack = app.transaction(async (transaction) => {
      await app.enqueue('receipt', { id: 'rolled back' }, { transaction });
      throw new Error('no');
    });
    await assert.rejects(rolledBack, /no/);
    await app.transaction(
      (transaction) => void app.enqueue('receipt', { id: 'a' }, { transaction, key: 'a' }),
    );
    await app.enqueue('receipt', { id: 'a' }, { key: 'a' });
    assert.equal(await countJobs('receipt'), 1);
    const bodies = [];
    app.job('receipt', ({ body }) => bodies.push(body));
    await until(() => bodies.length > 0);
    assert.deepEqual(bodies, [{ id: 'a', cents: 0 }]);
  });

  test('an invalid job is rejected with its cause, and fails its transaction', async (t) => {
    const app = open(t, { postgres, schemas: { checked: Order } });
    await app.enqueue('other', 1, { key: 'taken' });
    const cases: [string, unknown, object, object][] = [
      ['checked', { id: 7 }, {}, /id: .*expected string/],
      ['checked', { id: 'a' }, { key: 'taken' }, { code: 'KEY_CONFLICT' }],
      ['checked', { id: 'a' }, { delay: '1h' }, /Unknown option "delay"/],
      ['checked', { id: 'x'.repeat(9_000) }, {}, { code: 'LIMIT_EXCEEDED' }],
      ['other', { id: 2n ** 60n + 1n }, {}, /pass it as a string/],
    ];
    for (const [name, body, options, error] of cases) {
      await assert.rejects(app.enqueue(name, body, options), error);
      const work = (transaction) => void app.enqueue(name, body, { ...options, transaction });
      await assert.rejects(app.transaction(work), error);
    }
    await assert.rejects(app.enqueue('checked', { id: 'a' }, { transaction: undefined }), /is undefined/);
    assert.deepEqual([await countJobs('checked'), await countJobs('other')], [0, 1]);
  });

  test('enqueue warns once if its name is a topic', async (t) => {
    const app = open(t, { postgres });
    for (const name of ['orders', 'orders', 'elsewhere']) await app.enqueue(name, 1);
    assert.deepEqual(app.problems, [
      '"orders" is a topic, and this app has no job with that name. To reach its subscribers, use publish.',
    ]);
  });

  test('a job that throws is retried, and a PermanentError makes it dead', async (t) => {
    const app = open(t, { postgres });
    const runs: string[] = [];
    const handler = ({ body, attempt }) => {
      runs.push(`${body} ${attempt}`);
      if (body === 'invalid') throw new PermanentError('NO_ADDRESS', 'No address.');
      if (attempt === 1) throw new Error('busy');
    };
    app.job('mail', handler, { retry: { min: '1ms', max: '1ms' } });
    await Promise.all([app.enqueue('mail', 'flaky'), app.enqueue('mail', 'invalid')]);
    const deadSql = `select count(*)::int as n from jobs.job_dead where role = 'mail'`;
    await until(async () => runs.length === 3 && (await postgres.query(deadSql)).rows[0].n === 1);
    assert.deepEqual(runs.toSorted(), ['flaky 1', 'flaky 2', 'invalid 1']);
  });

  test('a cron job runs with a null body, even if its name has a schema', async (t) => {
    const bodies = [];
    const app = open(t, { postgres, schemas: { report: Order } });
    app.job('report', ({ body }) => bodies.push(body), { cron: '* * * * * *', timeZone: 'Europe/Warsaw' });
    await until(() => bodies.length > 0);
    assert.equal(bodies[0], null);
  });

  test('a job with an invalid declaration fails at the call', async (t) => {
    const app = open(t, { postgres });
    app.job('twice', () => {});
    assert.throws(() => app.job('twice', () => {}), /already has a handler/);
    assert.throws(() => app.job('a', () => {}, { cron: 'nightly' }), /cron/);
    assert.throws(() => app.job('a', () => {}, { timeZone: 'UTC' }), /cron/);
    assert.throws(() => app.job('a', () => {}, { concurency: 2 }), /Did you mean "concurrency"/);
    assert.throws(() => open(t).job('a', () => {}), /postgres is not set.*for jobs/);
    await app.close();
    assert.throws(() => app.job('a', () => {}), /after close/);
  });

  test('close aborts a job after closeTimeout and releases it to another app', async (t) => {
    const app = open(t, { postgres, closeTimeout: '0s' });
    const started = Promise.withResolvers();
    app.job('long', async (_job, { signal }) => {
      started.resolve();
      await once(signal, 'abort');
      signal.throwIfAborted();
    });
    await app.enqueue('long', null);
    await started.promise;
    await app.close();
    const runs = [];
    open(t, { postgres }).job('long', ({ crashes }) => runs.push(crashes));
    await until(() => runs.length > 0);
    assert.deepEqual(runs, [0]);
  });

  test('close does not wait for a transaction that stays open', async (t) => {
    const app = open(t, { postgres, closeTimeout: '0s' });
    const gate = Promise.withResolvers();
    const committed = app.transaction(() => gate.promise);
    await app.close();
    assert.deepEqual(app.problems, ['The shutdown passed its deadline and abandoned unfinished work.']);
    gate.resolve();
    await committed;
  });

  test('once keeps its records in the store that the subscriber names', async (t) => {
    const app = open(t, { postgres, redis });
    const runs: string[] = [];
    for (const name of ['in-redis', 'in-postgres']) app.subscribe(name, () => runs.push(name));
    for (let copy = 0; copy < 2; copy += 1) {
      await app.publish('clicks', 'x', { dedupId: 'click' });
      await settled();
    }
    assert.deepEqual(runs.toSorted(), ['in-postgres', 'in-redis']);
    assert.equal((await redis.keys('ps-once:*')).length, 1);
    assert.equal((await postgres.query('select 1 from claims.claim')).rowCount, 1);
  });

  test('a subscriber fails at startup without the client of its store', (t) => {
    assert.throws(() => open(t).subscribe('in-redis', () => {}), /redis is not set.*"in-redis"/);
    assert.throws(() => open(t).subscribe('in-postgres', () => {}), /postgres is not set.*"in-postgres"/);
  });

  test('schemas validates what is published and what is delivered', async (t) => {
    const app = open(t, { schemas: { orders: Order } });
    assert.throws(
      () => app.subscribe('typed', () => {}, { topic: 'clicks' }),
      /the topic that "typed" reads/,
    );
    const bodies = [];
    app.subscribe('typed', ({ body }) => bodies.push(body));
    for (const topic of ['orders', 'projects/demo-project/topics/orders'])
      await assert.rejects(app.publish(topic, { id: 7 }), { code: 'INVALID_DATA' });
    await app.publish('orders', { id: 'a' });
    await pubsub.topic('orders').publishMessage({ json: { id: 7 } });
    assert.deepEqual(await takeDeadLetters('typed', 1), ['{"id":7}: INVALID_DATA']);
    await settled();
    assert.deepEqual(bodies, [{ id: 'a', cents: 0 }]);
  });

  test('ready rejects if a table that the app uses is missing, or Redis is down', async (t) => {
    await open(t, { postgres, redis }).ready();
    await postgres.query('alter schema jobs rename to hidden');
    t.after(() => postgres.query('alter schema hidden rename to jobs'));
    const app = open(t, { postgres });
    await app.ready();
    app.job('a', () => {});
    await assert.rejects(app.ready(), { code: 'STORE_NOT_MIGRATED' });
    await app.close();
    const closedRedis = new Redis(process.env.REDIS_URL);
    await closedRedis.quit();
    await assert.rejects(open(t, { redis: closedRedis }).ready(), { code: 'STORE_UNAVAILABLE' });
  });
});
