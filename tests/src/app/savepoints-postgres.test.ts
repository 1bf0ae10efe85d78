/** Savepoints in an app's transactions, directly and through PgBouncer. examples/projects/orms covers the ORMs. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { Client, Pool } from 'pg';
import { defineSaga } from 'pubsub-guarantees/app';
import { until } from 'pubsub-guarantees-emulator';
import { needsPgbouncer, pgbouncerProgram, startPgbouncer } from '../support/pgbouncer.ts';
import { needsPostgres } from '../support/postgres-server.ts';
import { open, stackState, startSuite } from './suite.ts';
import { transactionSubscribers } from './transaction-ground.ts';

const CONFIG = `stores: { postgres: {} }\n${transactionSubscribers('postgres')}`;
const suite = needsPostgres.skip ? undefined : await startSuite(CONFIG);

/** Two server connections serve all clients, so a transaction meets the settings that others have left. */
async function connect(isPooled: boolean) {
  const url = new URL(suite.dev.environment.DATABASE_URL);
  const config = {
    user: url.username,
    host: url.hostname,
    port: Number(url.port),
    database: url.pathname.slice(1),
  };
  const pooler = isPooled ? await startPgbouncer(pgbouncerProgram(), { config }, 2) : undefined;
  const pool = new Pool(pooler?.config ?? config).on('error', () => {});
  return { pool, close: () => pool.end().then(() => pooler?.close()) };
}

for (const isPooled of [false, true]) {
  const route = isPooled ? 'through PgBouncer' : 'directly';
  describe(`savepoints ${route}`, isPooled ? needsPgbouncer : needsPostgres, () => {
    let connection;
    before(async () => {
      connection = await connect(isPooled);
      await connection.pool.query('create table if not exists cards (number int primary key)');
    });
    after(() => connection.close());

    /** `run` sends each step that starts with a lowercase letter as SQL. Any other step names a message and a job. */
    function setUp(t) {
      const app = open(t, { postgres: connection.pool });
      const seen = { messages: [] as string[], callbacks: [] };
      app.subscribe('events', (message) => seen.messages.push(message.json()));
      async function run(steps, { transaction, afterCommit }) {
        for (const step of steps) {
          if (/^[a-z]/.test(step)) await transaction.query(step);
          else {
            await app.publish('events', step, { transaction });
            await app.enqueue('confirm', step, { transaction });
            afterCommit?.(() => seen.callbacks.push(step));
          }
        }
      }
      async function assertKept(expected) {
        await until(() => seen.messages.length >= expected.length);
        // A saga leaves its timers in the queue.
        await until(async () => (await stackState()).unacked === 0);
        const { rows } = await connection.pool.query('delete from jobs.job returning payload');
        assert.deepEqual(
          [seen.messages.splice(0).toSorted(), rows.map(({ payload }) => payload).toSorted()],
          [expected, expected],
        );
      }
      return { app, run, seen, assertKept };
    }

    const RELEASED = ['savepoint a', 'B', 'savepoint b', 'C', 'rollback to b', 'D', 'release a'];
    const ROLLED_BACK = ['savepoint a', 'E', 'savepoint b', 'F', 'release b', 'rollback to a'];
    const NESTED = ['A', ...RELEASED, ...ROLLED_BACK, 'G'];
    const KEPT = ['A', 'B', 'D', 'G'];

    for (const [title, steps, expected] of [
      ['nested savepoints', NESTED, KEPT],
      ['a rollback as the last statement', ['savepoint a', 'A', 'rollback to a'], []],
      ['a reused name', ['savepoint a', 'A', 'savepoint a', 'B', 'rollback to a'], ['A']],
      [
        'several statements in one text',
        ['A', 'select 1; SAVEPOINT "A"', 'B', 'select 1; rollback to "A"'],
        ['A'],
      ],
      ["a query builder's BEGIN", ['begin', 'A', 'rollback', 'begin', 'B', 'commit'], ['B']],
      ['RESET ALL before the first message', ['reset all', ...NESTED], KEPT],
    ] as const) {
      test(`with ${title}, only the remaining messages and jobs are written`, async (t) => {
        const { app, run, assertKept } = setUp(t);
        await app.transaction((transaction) => run(steps, { transaction }));
        await assertKept(expected);
      });
    }

    test('concurrent transactions withdraw only their own messages', async (t) => {
      const { app, run, assertKept } = setUp(t);
      const numbers = [1, 2, 3, 4, 5, 6];
      const stepsOf = (number) => NESTED.map((step) => (step.length === 1 ? `${step}${number}` : step));
      await Promise.all(
        numbers.map((number) => app.transaction((transaction) => run(stepsOf(number), { transaction }))),
      );
      await assertKept(KEPT.flatMap((step) => numbers.map((number) => `${step}${number}`)));
    });

    test('a withdrawn message leaves no gap in its stream', async (t) => {
      const app = open(t, { postgres: connection.pool });
      const received: string[] = [];
      app.subscribe('copies', (message) =>
        received.push(`${message.attributes.sequence} ${message.json<string>()}`),
      );
      await app.transaction(async (transaction) => {
        for (const name of ['ada', 'bo', 'cy']) {
          await transaction.query('savepoint member');
          void app.publish('copies', name, { transaction, sequenceKey: route });
          await transaction.query(name === 'bo' ? 'rollback to member' : 'release member');
        }
      });
      await until(() => received.length === 2);
      assert.deepEqual(received.toSorted(), ['1 ada', '2 cy']);
    });

    test('a rollback also withdraws a call that has failed', async (t) => {
      const { app, run, assertKept } = setUp(t);
      await app.transaction(async (transaction) => {
        await run(['A', 'savepoint a'], { transaction });
        await assert.rejects(app.publish('events', 'invalid', { transaction, delay: NaN }));
        await assert.rejects(transaction.query('insert into cards values (1), (1)'));
        await assert.rejects(app.publish('events', 'aborted', { transaction }));
        await run(['rollback to a', 'B'], { transaction });
      });
      await assertKept(['A', 'B']);
    });

    test('RESET ALL after a message in a savepoint fails the transaction instead of losing the message', async (t) => {
      const { app, run, assertKept } = setUp(t);
      const work = (transaction) => run(['savepoint a', 'A', 'release a', 'reset all'], { transaction });
      await assert.rejects(app.transaction(work), { code: 'STORE_REFUSED', message: /SET LOCAL/ });
      await assertKept([]);
    });

    test('an inbox handler also withdraws its afterCommit callbacks', async (t) => {
      const { app, run, seen, assertKept } = setUp(t);
      app.subscribe('billing', (_message, context) => run(NESTED, context));
      await app.publish('orders', route);
      await assertKept(KEPT);
      assert.deepEqual(seen.callbacks, KEPT);
    });

    test('a saga step also withdraws its afterCommit callbacks', async (t) => {
      const { app, run, seen, assertKept } = setUp(t);
      const definition = defineSaga('fulfil', { version: 1 }).pivot('reserve', {
        topic: 'stock',
        do: (id) => id,
      });
      const saga = app.saga(definition, { reserve: { do: (_id, context) => run(NESTED, context) } });
      await saga.start(route, 'x');
      assert.equal((await saga.result(route)).state, 'completed');
      await assertKept(KEPT);
      assert.deepEqual(seen.callbacks, KEPT);
    });

    test('a transaction without a savepoint sends no statement to track its messages', async (t) => {
      const { app, run, assertKept } = setUp(t);
      const queries = t.mock.method(Client.prototype, 'query');
      const countMarks = () =>
        queries.mock.calls.filter((call) => / as mark\b/.test(String(call.arguments[0]))).length;
      await app.transaction((transaction) => run(['A', 'savepoint a', 'release a'], { transaction }));
      assert.equal(countMarks(), 0);
      await app.transaction((transaction) => run(['savepoint a', 'B'], { transaction }));
      assert.equal(countMarks(), 3);
      await assertKept(['A', 'B']);
    });
  });
}
