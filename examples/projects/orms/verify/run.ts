/** `run.ts CLIENT` checks the low-level API with one ORM, against the empty database in `DATABASE_URL` and the Pub/Sub emulator. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { after, beforeEach, test } from 'node:test';
import { ack } from 'pubsub-guarantees';
import { inbox } from 'pubsub-guarantees/dedup';
import { migrateInbox, postgresInbox } from 'pubsub-guarantees/dedup/postgres-inbox';
import { migrate } from 'pubsub-guarantees/jobs/postgres';
import { outbox } from 'pubsub-guarantees/outbox';
import { migrateOutbox, postgresOutbox } from 'pubsub-guarantees/outbox/postgres';
import { loadClient } from './client.ts';
import { deliverOnce } from './delivery.ts';
import { testAbandonedHandlers, testBurst, testDatabaseErrors, testPrisma } from './faults.ts';
import { column, counts, message, retryCode, until } from './helpers.ts';
import { pool, TABLES } from './pool.ts';
import { box, pubsub, queue, rows } from './stores.ts';

const name = process.argv[2] ?? '';
await Promise.all([migrate(pool), migrateInbox(pool), migrateOutbox(pool)]);
await pool.query(TABLES);
const client = await loadClient(name);
const [topic] = await pubsub.createTopic('orders');
const [subscription] = await topic.createSubscription('orders');
let received: string[] = [];
subscription.on('message', (message) => {
  received.push(message.data.toString());
  message.ack();
});

beforeEach(async () => {
  await pool.query('truncate orders, outbox.outbox_row, jobs.job');
  received = [];
});
after(async () => {
  await subscription.close();
  await Promise.all([pubsub.close(), client.close?.(), pool.end()]);
});

const job = (payload: string | number | { id: string }) => [{ role: 'mail', kind: 'confirm', payload }];

async function place(tx: unknown, id: string) {
  await client.insert(tx, id);
  await queue.enqueue(client.adapt(tx), job({ id }));
  return box.send(client.adapt(tx), message(id), { sequenceKey: id });
}

// This test runs first, before the stores have made any call.
if (name === 'prisma' || name === 'drizzle') testBurst(client);

test('a commit stores the order, the outbox message and the job', async () => {
  // These IDs contain text that an ORM could mistake for a placeholder, a date or JSON.
  const ids = [`it's $1 ? \\? :a é😀`, '2030-01-01T00:00:00.000Z', '{"a":1}'];
  for (const id of ids) await (await client.transact((tx) => place(tx, id))).afterCommit();
  assert.deepEqual(await counts(), [3, 3, 3]);
  assert.deepEqual(await column(`select payload->>'id' from jobs.job order by id`), ids);
  assert.deepEqual(await column('select key from outbox.outbox_row order by created_ms'), ids);
  await until(() => received.length === 3);
  assert.deepEqual(received.toSorted(), ids.toSorted());
});

test('a rollback stores no order, outbox message or job', async () => {
  const failing = client.transact(async (tx) => {
    await place(tx, 'a');
    throw new Error('changed my mind');
  });
  await assert.rejects(failing, /changed my mind/);
  assert.deepEqual(await counts(), [0, 0, 0]);
});

test('concurrent sends to one stream get consecutive sequence numbers', async () => {
  const send = (tx: unknown) =>
    box.send(client.adapt(tx), [message('a'), message('b')], { sequenceKey: 'k' });
  await Promise.all([1, 2, 3].map(() => client.transact((tx) => Promise.all([send(tx), send(tx)]))));
  const numbers = await column('select number::int from outbox.outbox_row order by 1');
  assert.deepEqual(numbers, [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12]);
});

test('passing a root client or a raw ORM transaction, or calling reserve, fails and names the right call', async () => {
  assert.throws(() => client.adapt(client.root), /not the root client\. Use /);
  await assert.rejects(queue.enqueue(client.root as never, job(1)), /pubsub-guarantees\/orm/);
  await client.transact(async (tx) => {
    await assert.rejects(queue.enqueue(tx as never, job(1)), /pubsub-guarantees\/orm/);
    await assert.rejects(box.send(tx as never, message('a')), /pubsub-guarantees\/orm/);
    await assert.rejects(box.reserve(client.adapt(tx)), /box\.send/);
  });
  assert.deepEqual(await counts(), [0, 0, 0]);
});

test('a database error keeps its error code when it passes through the ORM', async () => {
  const unmigrated = outbox(
    postgresOutbox(pool, { projectId: 'shop', schema: 'nowhere', log: recorder([]) }),
  );
  const sending = client.transact((tx) => unmigrated.send(client.adapt(tx), message('a')));
  await assert.rejects(sending, { code: 'STORE_NOT_MIGRATED' });
});

function recorder(events: unknown[]) {
  return {
    info() {},
    warn() {},
    error: (_: string, fields?: { event?: unknown }) => void events.push(fields?.event),
  };
}

test('a send or enqueue that is not awaited either commits with its transaction or fails with an error', async (t) => {
  const events: unknown[] = [];
  const logged = outbox(postgresOutbox(pool, { projectId: 'shop', log: recorder(events) }));
  const sends: Promise<boolean>[] = [];
  const enqueues: Promise<boolean>[] = [];
  const succeeds = (call: Promise<unknown>) =>
    call.then(
      () => true,
      () => false,
    );
  // Each transaction ends after 0 to 11 more statements and reuses the previous connection. Odd rounds roll back.
  for (let round = 0; round < 24; round += 1) {
    const ended = client.transact(async (tx) => {
      sends.push(succeeds(logged.send(client.adapt(tx), message('a'), { sequenceKey: `${round}` })));
      enqueues.push(succeeds(queue.enqueue(client.adapt(tx), job(round))));
      for (let step = 0; step < round >> 1; step += 1) await client.insert(tx, `${round} ${step}`);
      if (round % 2 === 1) throw new Error('rolled back');
    });
    assert.equal(await succeeds(ended), round % 2 === 0);
  }
  const [sent, enqueued] = [await Promise.all(sends), await Promise.all(enqueues)];
  const committed = (results: boolean[]) =>
    results.flatMap((ok, round) => (ok && round % 2 === 0 ? [round] : []));
  assert.deepEqual(await column('select key::int from outbox.outbox_row order by 1'), committed(sent));
  assert.deepEqual(await column('select payload::int from jobs.job order by 1'), committed(enqueued));
  const failures = sent.filter((ok) => !ok);
  assert.deepEqual(
    events,
    failures.map(() => 'outbox_write_failed'),
  );
  assert.ok(failures.length > 0 && committed(sent).length > 0, 'both outcomes occur');
  t.diagnostic(`${failures.length} of 24 sends failed with an error`);
});

test('a write on a finished transaction fails, instead of committing or joining the next transaction', async () => {
  const { old, adapter } = await client.transact(async (tx) => ({ old: tx, adapter: client.adapt(tx) }));
  // Only `guardPool` catches an adapter that is created after its transaction has ended.
  const adapters = name === 'drizzle-unguarded' ? [() => adapter] : [() => adapter, () => client.adapt(old)];
  const writeLate = async () => {
    for (const late of adapters) {
      await assert.rejects(async () => box.send(late(), message('late')));
      await assert.rejects(async () => queue.enqueue(late(), job('late')));
    }
  };
  await writeLate();
  await client.transact(async (tx) => {
    await client.insert(tx, 'next');
    await writeLate();
  });
  assert.deepEqual(await counts(), [1, 0, 0]);
});

const { transaction } = client;

test('the inbox rolls back the writes of a handler that throws, and skips a duplicate after success', async () => {
  let calls = 0;
  const handler = inbox(postgresInbox(pool, { outbox: rows, transaction }))(async (_, context) => {
    await place(context.transaction, `call ${++calls}`);
    if (calls === 1) throw new Error('first call');
    return ack();
  });
  for (const kind of ['retry', 'ack', 'ack']) assert.equal((await deliverOnce(handler, 'throws')).kind, kind);
  assert.deepEqual(await column('select id from orders'), ['call 2']);
  assert.deepEqual(await counts(), [1, 1, 1]);
});

test('the inbox does not acknowledge a handler that swallows a failed statement', async () => {
  const handler = inbox(postgresInbox(pool, { outbox: rows, transaction }))(async (_, context) => {
    await client.insert(context.transaction, 'a');
    await client.insert(context.transaction, 'a').then(undefined, () => {});
    return ack();
  });
  const outcome = await deliverOnce(handler, 'swallows');
  assert.equal(retryCode(outcome), 'TRANSACTION_REFUSED');
  assert.deepEqual(await counts(), [0, 0, 0]);
});

test('a handler that outlives its time limit holds no lock and writes nothing', async () => {
  const resume = Promise.withResolvers<void>();
  const lateWrite = Promise.withResolvers<unknown>();
  const store = postgresInbox(pool, { outbox: rows, transaction, attemptTimeout: '500ms' });
  const handler = inbox(store)(async (_, context) => {
    await client.insert(context.transaction, 'locked');
    await resume.promise;
    lateWrite.resolve(client.insert(context.transaction, 'late'));
    await lateWrite.promise;
    return ack();
  });
  const outcome = await deliverOnce(handler, 'slow');
  assert.equal(retryCode(outcome), 'TRANSACTION_TIMED_OUT');
  await pool.query(`insert into orders values ('locked')`);
  resume.resolve();
  await assert.rejects(lateWrite.promise);
  assert.deepEqual(await column('select id from orders'), ['locked']);
});

testAbandonedHandlers(name, client);
testDatabaseErrors(client);
if (name === 'prisma') testPrisma();

test("the inbox applies each message's effect exactly once if the consumer is killed with SIGKILL", async () => {
  const ids = Array.from({ length: 40 }, (_, index) => `m${index}`);
  for (const point of ['written', 'recorded', 'committed', 'never']) {
    const args = [`${import.meta.dirname}/consumer.ts`, name, `${ids.length}`, point];
    const ended = await once(spawn(process.execPath, args, { stdio: 'inherit', timeout: 120_000 }), 'exit');
    assert.deepEqual(ended, point === 'never' ? [0, null] : [null, 'SIGKILL']);
  }
  assert.deepEqual((await column(`select split_part(id, ' ', 1) from orders`)).toSorted(), ids.toSorted());
  await until(() => ids.every((id) => received.includes(id)));
});
