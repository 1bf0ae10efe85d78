/**
 * Tests outbox writes inside a transaction that the caller opened with `pg`. `npm test -- --job projects` tests
 * the ORMs.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type LogFields, silent } from '#shared/core/log.ts';
import { jobs } from '#shared/jobs/jobs.ts';
import { migrate, postgresJobs } from '#shared/jobs/postgres/index.ts';
import { outbox } from '#shared/outbox/outbox.ts';
import { inTransaction, migrateOutbox, postgresOutbox } from '#shared/outbox/postgres/index.ts';
import { until } from 'pubsub-guarantees-emulator';
import { poolOf } from '../jobs/postgres-jobs.ts';
import { postgresBinaries, startPostgres } from '../support/postgres-server.ts';

const [binaries] = postgresBinaries();
const message = { topic: 'orders', data: Buffer.from('x'), attributes: { dedupId: 'order-17' } };

test("the Postgres outbox writes messages only inside the application's open transaction", {
  skip: !binaries && 'no postgres on this machine',
}, async (t) => {
  assert.ok(binaries !== undefined);
  const server = await startPostgres(binaries);
  const pool = poolOf(server.config);
  const client = await pool.connect();
  t.after(async () => {
    client.release();
    await pool.end();
    await server.close();
  });
  await Promise.all([migrate(pool), migrateOutbox(pool)]);
  const logged: (LogFields | undefined)[] = [];
  const log = { ...silent, error: (_: string, fields?: LogFields) => void logged.push(fields) };
  const box = outbox(postgresOutbox(pool, { projectId: 'shop', log }));
  const count = async (table: string) => (await pool.query(`select from ${table}`)).rows.length;
  const assertLostAndLogged = async (): Promise<void> => {
    await until(() => logged.length > 0);
    const [{ event, topic, dedupId } = {}, ...more] = logged.splice(0);
    assert.deepEqual([event, more], ['outbox_write_failed', []]);
    assert.match(`${topic} ${dedupId}`, /orders #[0-9a-f]{12}$/);
    assert.deepEqual([await count('outbox.outbox_row'), await count('outbox.outbox_counter')], [0, 0]);
  };

  await t.test('send rejects a pool and suggests inTransaction', async () => {
    await assert.rejects(box.send(pool, message), /a pool.*inTransaction/);
  });

  await t.test('enqueue and reserve reject a pool and a client without BEGIN', async () => {
    const queue = jobs(postgresJobs(pool));
    for (const [tx, code] of [
      [pool, 'INVALID_OPTION'],
      [client, 'TRANSACTION_OVER'],
    ] as const) {
      await assert.rejects(queue.enqueue(tx, [{ role: 'r', kind: 'k', payload: 1 }]), {
        code,
        message: /queue\.submit/,
      });
      await assert.rejects(box.reserve(tx), { code, message: /inTransaction/ });
    }
    assert.equal(await count('jobs.job'), 0);
  });

  await t.test('send on a client without a transaction writes nothing', async () => {
    await assert.rejects(box.send(client, message), { code: 'TRANSACTION_OVER' });
    await assertLostAndLogged();
  });

  for (const next of ['select 1', 'begin']) {
    await t.test(`add after the commit and "${next}" writes nothing and logs the message`, async () => {
      await client.query('begin');
      const slot = await box.reserve(client, { sequenceKey: 'k' });
      await client.query(`commit; ${next}`);
      slot.add(message);
      await client.query('commit');
      await assertLostAndLogged();
    });
  }

  await t.test('a failed add is logged if the caller commits without calling written()', async () => {
    await client.query('begin; alter table outbox.outbox_row add check (false)');
    (await box.reserve(client)).add(message);
    await client.query('commit');
    await assertLostAndLogged();
  });

  await t.test(
    'send assigns sequence numbers, and adds no rows if it is repeated with the same ID',
    async () => {
      const options = { sequenceKey: 'k', id: 'request 1' };
      const send = () => inTransaction(pool, (tx) => box.send(tx, [message, message], options));
      const [first, second] = [await send(), await send()];
      assert.deepEqual([first.numbers, first.isRepeat], [[1, 2], false]);
      assert.deepEqual([second.numbers, second.isRepeat], [[1, 2], true]);
      assert.equal(await count('outbox.outbox_row'), 2);
    },
  );
});
