import assert from 'node:assert/strict';
import { test } from 'node:test';
import { silent } from '#shared/core/log.ts';
import { outbox } from '#shared/outbox/outbox.ts';
import { inTransaction, migrateOutbox, postgresOutbox } from '#shared/outbox/postgres/index.ts';
import { outgoing } from '#shared/publish/compose-message.ts';
import { poolOf } from '../jobs/postgres-jobs.ts';
import { needsPostgres, postgresBinaries, startPostgres } from '../support/postgres-server.ts';

test('a send that conflicts at REPEATABLE READ can be retried', needsPostgres, async (t) => {
  const server = await startPostgres(postgresBinaries()[0]!);
  const pool = poolOf(server.config);
  const late = await pool.connect();
  t.after(async () => {
    late.release(true);
    await pool.end();
    await server.close();
  });
  await migrateOutbox(pool);
  const box = outbox(postgresOutbox(pool, { projectId: 'shop', log: silent }));
  const message = outgoing('orders', { data: 'placed' });
  for (const slot of [{ sequenceKey: 'k' }, { sequenceKey: 'k' }, { id: 'a' }]) {
    await late.query('begin isolation level repeatable read; select 1');
    await inTransaction(pool, (tx) => box.send(tx, message, slot));
    await assert.rejects(box.send(late, message, slot), {
      name: 'TransientError',
      code: 'TRANSACTION_CONTENTION',
    });
    await late.query('rollback; begin isolation level repeatable read');
    assert.equal((await box.send(late, message, slot)).isRepeat, 'id' in slot);
    await late.query('commit');
  }
});
