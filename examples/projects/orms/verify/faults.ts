/** Tests the inbox with hung handlers, database errors and a busy pool. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { test } from 'node:test';
import { setImmediate, setTimeout as sleep } from 'node:timers/promises';
import { ack, type Handler, jsonLog } from 'pubsub-guarantees';
import { inbox } from 'pubsub-guarantees/dedup';
import { postgresInbox } from 'pubsub-guarantees/dedup/postgres-inbox';
import { fromPrisma } from 'pubsub-guarantees/orm';
import type { Client } from './client.ts';
import { deliverOnce } from './delivery.ts';
import { column, counts, message, retryCode, until } from './helpers.ts';
import { pool } from './pool.ts';
import { box, rows } from './stores.ts';

export function testAbandonedHandlers(name: string, client: Client): void {
  const store = () =>
    postgresInbox(pool, { outbox: rows, transaction: client.transaction, attemptTimeout: '300ms' });

  test('hung handlers release their database connections after the attempt timeout', {
    skip: name === 'drizzle-unguarded',
  }, async () => {
    const hung = inbox(store())(() => new Promise(() => {}));
    // Twelve hung handlers exceed the ten connections of a default pool.
    for (const round of [1, 2, 3]) {
      const outcomes = await Promise.all([1, 2, 3, 4].map((n) => deliverOnce(hung, `hung ${round} ${n}`)));
      assert.deepEqual(new Set(outcomes.map(retryCode)), new Set(['TRANSACTION_TIMED_OUT']));
    }
    const open = `select pid from pg_stat_activity where state like 'idle in transaction%'`;
    await until(async () => (await column(open)).length === 0);
  });

  test('a timed-out inbox handler that keeps writing during the rollback commits nothing', async () => {
    const ended = Promise.withResolvers<void>();
    const handler = inbox(store())(async (_, context) => {
      if (!context.signal.aborted) await once(context.signal, 'abort');
      for (let n = 0; n < 100; n += 1) {
        await client.insert(context.transaction, `late ${n}`).then(undefined, () => {});
        await setImmediate();
      }
      ended.resolve();
      return ack();
    });
    assert.equal(retryCode(await deliverOnce(handler, 'stubborn')), 'TRANSACTION_TIMED_OUT');
    await ended.promise;
    assert.deepEqual(await counts(), [0, 0, 0]);
  });
}

/** Makes the insert of an order fail with the SQLSTATE in the order's ID. */
const FAILING_INSERTS = `create or replace function fail() returns trigger language plpgsql as $$ begin
    if new.id = 'disconnect' then perform pg_terminate_backend(pg_backend_pid()); end if;
    raise exception 'failed' using errcode = replace(new.id, 'commit ', '');
  end $$;
  create trigger fail before insert on orders for each row when (new.id !~ '^(ok|commit)') execute function fail();
  create constraint trigger fail_commit after insert on orders initially deferred
    for each row when (new.id ~ '^commit') execute function fail()`;

export function testDatabaseErrors(client: Client): void {
  test("the log of a failed query has no parameter's value", async () => {
    const secret = crypto.randomUUID();
    await client.transact(async (tx) => client.insert(tx, secret));
    const queries = [
      (tx: unknown) => client.insert(tx, secret),
      // Prisma rejects this call itself, and prints its arguments.
      async (tx: unknown) => [await client.insert(tx, [secret] as never), await client.insert(tx, secret)],
    ];
    for (const query of queries) {
      let line = '';
      const log = jsonLog((text) => (line = text));
      await client.transact(async (tx) => query(tx)).catch((error) => log.error('failed', error));
      assert.match(line, /stack_trace/);
      assert.ok(!line.includes(secret), line);
    }
  });

  for (const level of ['read committed', 'repeatable read', 'serializable']) {
    test(`at ${level} isolation, the inbox reruns a transaction after a conflict but not a unique violation`, async (t) => {
      await pool.query(FAILING_INSERTS);
      t.after(() => pool.query('drop function fail cascade'));
      const store = postgresInbox<unknown>(pool, {
        outbox: rows,
        transaction: (run) =>
          client.transact(async (tx) => {
            await client.execute(tx, `set transaction isolation level ${level}`);
            return run(client.adapt(tx));
          }),
      });
      for (const failure of ['40001', '40P01', '55P03', 'commit 40001', 'disconnect', '23505']) {
        let calls = 0;
        const handler = inbox(store)(async ({ id }, context) => {
          await client.insert(context.transaction, ++calls === 1 ? failure : `ok ${id}`);
          return ack();
        });
        const { kind } = await deliverOnce(handler, `${level} ${failure}`);
        assert.deepEqual(
          [failure, kind, calls],
          [failure, ...(failure === '23505' ? ['retry', 1] : ['ack', 2])],
        );
      }
    });
  }
}

/** Redelivers as Pub/Sub would. It accepts only retries that use none of the message's attempts. */
const deliverUntilAcked = (handler: Handler, id: string) =>
  until(async () => {
    const outcome = await deliverOnce(handler, id);
    if (outcome.kind === 'ack') return true;
    assert.match(`${retryCode(outcome)}`, /^(STORE_UNAVAILABLE|IN_PROGRESS_ELSEWHERE|LEASE_LOST)$/);
    return false;
  });

export function testBurst(client: Client): void {
  test('the inbox handles a burst of more messages than the pool has connections', async () => {
    const store = postgresInbox<unknown>(pool, {
      outbox: rows,
      transaction: (run) => client.transact((tx) => run(client.adapt(tx))),
    });
    const handler = inbox(store)(async ({ id }, { transaction }) => {
      await client.insert(transaction, `${id} ${randomUUID()}`);
      return ack();
    });
    const ids = Array.from({ length: 30 }, (_, index) => `burst${index}`);
    // The lock keeps every connection busy for longer than Prisma's default `maxWait` of 2 s.
    const locker = await pool.connect();
    await locker.query('begin; lock orders');
    const unlocked = sleep(3_000).then(() => locker.query('commit').finally(() => locker.release()));
    await Promise.all([unlocked, ...ids.map((id) => deliverUntilAcked(handler, id))]);
    assert.deepEqual((await column(`select split_part(id, ' ', 1) from orders`)).toSorted(), ids.toSorted());
  });
}

export function testPrisma(): void {
  test("an outbox send after Prisma's transaction timeout gives a retry with TRANSACTION_TIMED_OUT", async () => {
    const { prisma } = await import('./clients/prisma.ts');
    const store = postgresInbox(pool, {
      outbox: rows,
      transaction: (run) => prisma.$transaction((tx) => run(fromPrisma(tx)), { timeout: 1_000 }),
    });
    const handler = inbox(store)(async (_, context) => {
      await sleep(1_100);
      await box.send(fromPrisma(context.transaction), message('late'));
      return ack();
    });
    assert.equal(retryCode(await deliverOnce(handler, 'expired')), 'TRANSACTION_TIMED_OUT');
  });

  test('a Prisma extension that opens its own transactions is rejected before the handler runs', async () => {
    const { prisma } = await import('./clients/prisma.ts');
    const extended = prisma.$extends({
      query: { $allOperations: async ({ args, query }) => (await prisma.$transaction([query(args)]))[0] },
    });
    const store = postgresInbox(pool, {
      outbox: rows,
      transaction: (run) => extended.$transaction((tx) => run(fromPrisma(tx))),
    });
    const handler = inbox(store)(async () => assert.fail('the handler ran'));
    assert.equal(retryCode(await deliverOnce(handler, 'extended')), 'INVALID_OPTION');
  });
}
