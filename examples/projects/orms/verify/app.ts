/** `app.ts CLIENT` checks `guarantees()` with `pg` or one ORM, on a local stack of its own and with default pools. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { after, beforeEach, test } from 'node:test';
import { Client } from 'pg';
import { defineSaga, PermanentError, refused } from 'pubsub-guarantees/app';
import { startProject } from 'pubsub-guarantees-emulator';
import { type AppClient, loadClient } from './client.ts';

/** These lines continue the recipes' config file. */
const MORE_SUBSCRIBERS = `
  observer: { topic: events }
  inbox: { topic: requests, inbox: true, store: postgres }
  importer: { topic: imports, inbox: true, store: postgres }
  booking: { topic: booking, later: true }
  stock: { topic: stock, store: postgres }
  payments: { topic: payments }
`;
writeFileSync('verify.yaml', readFileSync('pubsub-guarantees.yaml', 'utf8') + MORE_SUBSCRIBERS);
const project = await startProject({ config: 'verify.yaml' });

// These modules read DATABASE_URL when they load.
const name = process.argv[2] ?? '';
const { pool, TABLES } = await import('./pool.ts');
const { column } = await import('./helpers.ts');
const { createApp } = await import('./create-app.ts');
await pool.query(TABLES);
const client: AppClient = await loadClient(name);
const app = createApp(client);

let events: string[] = [];
let jobs: unknown[] = [];
app.subscribe('observer', (message) => void events.push(message.json()));
app.job('confirm', ({ body }) => void jobs.push(body), { concurrency: 4 });

beforeEach(async () => {
  await pool.query('truncate orders');
  [events, jobs] = [[], []];
});
after(async () => {
  await app.close();
  await Promise.all([client.close?.(), pool.end()]);
  await project.close();
});

/** Three times as many IDs as a default pool has connections. */
const burst = (label: string) => Array.from({ length: 30 }, (_, index) => `${label}-${index}`);
const isEven = (id: string) => /[02468]$/.test(id);

/** Writes a row, a message and a job. The row's key is unique, so that no constraint can hide a repeat. */
async function write(transaction: unknown, id: string): Promise<void> {
  await client.insert(transaction, `${id} ${randomUUID()}`);
  await app.publish('events', id, { transaction, sequenceKey: id.split('-')[0] });
  await app.enqueue('confirm', id, { transaction });
}

async function assertWritten(ids: readonly string[]): Promise<void> {
  await project.idle();
  const rows = await column(`select split_part(id, ' ', 1) from orders`);
  const expected = ids.toSorted();
  assert.deepEqual(
    { rows: rows.toSorted(), events: events.toSorted(), jobs: jobs.toSorted() },
    { rows: expected, events: expected, jobs: expected },
  );
}

test('app.transaction commits or rolls back the row, the message and the job together', async () => {
  const ids = burst('own');
  const results = await Promise.allSettled(
    ids.map((id) =>
      app.transaction(async (transaction) => {
        await write(transaction, id);
        if (!isEven(id)) throw new Error('rolled back');
        return [id];
      }),
    ),
  );
  assert.deepEqual(
    results.map((result) => (result.status === 'fulfilled' ? result.value : result.reason.message)),
    ids.map((id) => (isEven(id) ? [id] : 'rolled back')),
  );
  await assertWritten(ids.filter(isEven));
  assert.deepEqual(
    await column(`select number::int from outbox.outbox_row where key = 'events:own' order by 1`),
    ids.filter(isEven).map((_, index) => index + 1),
  );
});

test('app.transaction rejects if its callback swallows a failed statement', async () => {
  for (const publishes of [true, false]) {
    const swallowing = app.transaction(async (transaction) => {
      if (publishes) await write(transaction, 'swallowed');
      await client.insert(transaction, 'twice');
      await client.insert(transaction, 'twice').then(undefined, () => {});
    });
    await assert.rejects(swallowing);
  }
  await assertWritten([]);
});

test('a publish and an enqueue that are not awaited commit with their transaction', async () => {
  await app.transaction(async (transaction) => {
    await client.insert(transaction, 'forgotten');
    void app.publish('events', 'forgotten', { transaction });
    void app.enqueue('confirm', 'forgotten', { transaction });
  });
  await assertWritten(['forgotten']);
});

type Nest = NonNullable<AppClient['nest']>;

const inSavepoint: Nest = async (transaction, work) => {
  await client.execute(transaction, 'savepoint part');
  await work(transaction).catch(() => client.execute(transaction, 'rollback to savepoint part'));
  await client.execute(transaction, 'release savepoint part');
};
const inNested: Nest = async (transaction, work) =>
  client.nest?.(transaction, work).then(undefined, () => {});
const inNestedWithOuter: Nest = (transaction, work) => inNested(transaction, () => work(transaction));

/** Writes the IDs of `KEPT_PARTS`, and rolls the others back. */
async function writeInParts(nest: Nest, transaction: unknown, record = write): Promise<void> {
  const fail = () => Promise.reject(new Error('The card number is taken.'));
  await record(transaction, 'part-before');
  await nest(transaction, (part) => record(part, 'part-failed').then(fail));
  await nest(transaction, (part) => record(part, 'part-released'));
  await nest(transaction, (part) => record(part, 'part-last').then(fail));
}
const KEPT_PARTS = ['part-before', 'part-released'];

for (const [title, nest] of Object.entries({
  'a savepoint': inSavepoint,
  'a nested transaction': inNested,
  "a nested transaction that publishes with the outer transaction's object": inNestedWithOuter,
})) {
  const skip = nest !== inSavepoint && client.nest === undefined;

  test(`the rollback of ${title} withdraws its messages and jobs`, { skip }, async () => {
    await app.transaction((transaction) => writeInParts(nest, transaction));
    await assertWritten(KEPT_PARTS);
  });

  test(`${title} withdraws only its own calls, even if they are not awaited`, { skip }, async () => {
    await app.transaction((transaction) =>
      writeInParts(nest, transaction, async (part, id) => {
        await client.insert(part, id);
        void app.publish('events', id, { transaction: part });
        void app.enqueue('confirm', id, { transaction: part });
      }),
    );
    await assertWritten(KEPT_PARTS);
  });
}

test('an inbox handler with nested transactions runs once, and calls only the remaining callbacks', async () => {
  let runs = 0;
  const callbacks: string[] = [];
  app.subscribe('importer', (_message, { transaction, afterCommit }) => {
    runs += 1;
    return writeInParts(client.nest ? inNested : inSavepoint, transaction, async (part, id) => {
      await write(part, id);
      afterCommit(() => callbacks.push(id));
    });
  });
  await app.publish('imports', 'members');
  await assertWritten(KEPT_PARTS);
  assert.deepEqual([runs, callbacks], [1, KEPT_PARTS]);
});

test('a transaction without raw SQL or nesting sends no statement to track its messages', {
  skip: name !== 'prisma' && name !== 'drizzle',
}, async (t) => {
  const queries = t.mock.method(Client.prototype, 'query');
  await app.transaction((transaction) => write(transaction, 'plain'));
  const statements = JSON.stringify(queries.mock.calls.map((call) => call.arguments[0]));
  assert.match(statements, /outbox_row/);
  assert.doesNotMatch(statements, /with previous/);
  await assertWritten(['plain']);
});

test('a foreign, ended or missing transaction is rejected and publishes nothing', async (t) => {
  async function assertRejected(transaction: unknown): Promise<void> {
    await assert.rejects(app.publish('events', 'stray', { transaction }), /transaction/);
    await assert.rejects(app.enqueue('confirm', 'stray', { transaction }), /transaction/);
  }
  const otherApp = createApp(client);
  t.after(() => otherApp.close());
  await assertRejected(undefined);
  await assertRejected(client.root);
  await client.transact(assertRejected);
  await otherApp.transaction(assertRejected);

  const { ended } = await app.transaction((transaction) => ({ ended: transaction }));
  await assertRejected(ended);
  // One of these transactions reuses the connection of the ended transaction.
  const ids = burst('next');
  await Promise.all(
    ids.map((id) =>
      app.transaction((transaction) => assertRejected(ended).then(() => write(transaction, id))),
    ),
  );
  await assertWritten(ids);
});

test('an inbox handler commits once for a duplicated message, and commits nothing if it throws', async () => {
  app.subscribe('inbox', async (message, { transaction }) => {
    const id = message.json<string>();
    await write(transaction, id);
    if (!isEven(id)) throw new PermanentError('ODD', 'The ID is odd.');
  });
  // The handlers compete with these transactions for the pool.
  const ids = burst('inbox');
  const request = (id: string) =>
    app.transaction((transaction) => app.publish('requests', id, { transaction, dedupId: id }));
  await Promise.all([...ids, ...ids].map(request));
  await assertWritten(ids.filter(isEven));
  assert.deepEqual(
    new Set(project.deadLetters('inbox').map(({ text }) => JSON.parse(text))),
    new Set(ids.filter((id) => !isEven(id))),
  );
});

test('a Postgres saga step commits its do and its undo, and commits nothing if it is rejected', async () => {
  const definition = defineSaga<string>('booking', { version: 1 })
    .compensable('reserve', { topic: 'stock', do: (id) => id, undo: (id) => id })
    .pivot('charge', { topic: 'payments', do: (id) => id });
  const booking = app.saga(definition, {
    reserve: {
      async do(id: string, { transaction }) {
        await write(transaction, id);
        if (id.startsWith('soldout')) return refused('SOLD_OUT');
      },
      undo: (id: string, { transaction }) => write(transaction, `undo${id}`),
    },
    charge: { call: (id: string) => (id.startsWith('declined') ? refused('DECLINED') : undefined) },
  });
  const [paid, declined, soldOut] = ['paid', 'declined', 'soldout'].map((label) => burst(label).slice(0, 6));
  const ids = [...paid, ...declined, ...soldOut];
  await Promise.all(
    ids.map((id) => app.transaction((transaction) => booking.start(id, id, { transaction }))),
  );
  for (const id of ids)
    assert.equal((await booking.result(id)).state, paid.includes(id) ? 'completed' : 'compensated');
  await assertWritten([...paid, ...declined, ...declined.map((id) => `undo${id}`)]);
});

test('the recipe places a burst of orders, and invoices and confirms each once', {
  skip: name !== 'prisma' && name !== 'drizzle',
}, async (t) => {
  const recipe = await import(`../src/${name}.ts`);
  t.after(() => recipe.app.close().then(() => recipe.pool.end()));
  const ids = burst('recipe').toSorted();
  // The lock keeps every connection busy for longer than Prisma's default `maxWait` of 2 s.
  const locker = await pool.connect();
  await locker.query('begin; lock orders');
  const unlocked = locker.query('select pg_sleep(2.5); commit').finally(() => locker.release());
  await Promise.all([unlocked, ...ids.map((id) => recipe.placeOrder(id))]);
  for (const _ of [1, 2]) await app.publish('orders', 'twice', { dedupId: 'twice' });
  await project.idle();
  assert.deepEqual((await column('select order_id from invoices')).toSorted(), [...ids, 'twice']);
  assert.deepEqual(jobs.toSorted(), ids);
});
