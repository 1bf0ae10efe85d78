/** An app's transaction that publishes while Kysely streams the rows of a query. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { join } from 'node:path';
import { test } from 'node:test';
import { Kysely, PostgresDialect, sql, type Transaction } from 'kysely';
import { type Connection, Pool, Query } from 'pg';
import { guarantees } from 'pubsub-guarantees/app';
import { fromKysely } from 'pubsub-guarantees/orm';
import { postgresBinaries, startProject } from 'pubsub-guarantees-emulator';

/** Returns the rows 1 and 2. Like `pg-cursor`, it is its client's active query until it is closed. */
class Cursor extends Query {
  readonly #rows = [{ number: 1 }, { number: 2 }];
  readonly #connection = Promise.withResolvers<Connection>();

  override submit = (connection: Connection): void => this.#connection.resolve(connection);

  async read(): Promise<never[]> {
    await this.#connection.promise;
    return this.#rows.splice(0, 1) as never[];
  }

  async close(): Promise<void> {
    Query.prototype.submit.call(this, await this.#connection.promise);
    await once(this, 'end');
  }
}

test('a transaction can publish while a cursor is open', {
  skip: postgresBinaries().length === 0 && 'no postgres on this machine',
}, async (t) => {
  const project = await startProject({ config: join(import.meta.dirname, 'cursors.yaml') });
  const pool = new Pool({ connectionString: process.env['DATABASE_URL'] });
  const db = new Kysely<{ orders: { number: number } }>({
    dialect: new PostgresDialect({ pool, cursor: Cursor }),
  });
  const app = guarantees({
    postgres: pool,
    transaction: (run) => db.transaction().execute((tx) => run(fromKysely(tx))),
  });
  t.after(async () => {
    await app.close();
    await pool.end();
    await project.close();
  });
  await pool.query('create table orders (number int)');
  const received: string[] = [];
  app.subscribe('observer', (message) => void received.push(message.json()));

  async function publishRows(transaction: Transaction<{ orders: { number: number } }>, label: string) {
    for await (const { number } of transaction.selectFrom('orders').selectAll().stream())
      await app.publish('events', `${label} ${number}`, { transaction });
  }
  async function takeReceived(): Promise<readonly string[]> {
    await project.idle();
    return received.splice(0).toSorted();
  }

  await t.test("a savepoint's rollback withdraws only the messages of its own cursor", async () => {
    await app.transaction(async (transaction) => {
      await publishRows(transaction, 'before');
      await sql`savepoint part`.execute(transaction);
      await publishRows(transaction, 'withdrawn');
      await sql`rollback to part`.execute(transaction);
      await publishRows(transaction, 'after');
    });
    assert.deepEqual(await takeReceived(), ['after 1', 'after 2', 'before 1', 'before 2']);
  });

  await t.test('a savepoint right after the cursor does not withdraw its messages', async () => {
    // Kysely's queue is open to a new statement for a few microtasks after the cursor has closed.
    const microtaskCounts = [0, 2, 4, 6];
    for (const count of microtaskCounts) {
      await app.transaction(async (transaction) => {
        await publishRows(transaction, 'kept');
        for (let index = 0; index < count; index += 1) await Promise.resolve();
        await sql`savepoint part`.execute(transaction);
        await sql`rollback to part`.execute(transaction);
      });
    }
    assert.equal((await takeReceived()).length, 2 * microtaskCounts.length);
  });
});
