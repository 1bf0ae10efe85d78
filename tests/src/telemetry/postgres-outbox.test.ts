/** The trace context of a row that is written in Postgres. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { trace } from '@opentelemetry/api';
import { outbox } from '#shared/outbox/outbox.ts';
import { inTransaction, migrateOutbox, postgresOutbox } from '#shared/outbox/postgres/index.ts';
import { relay } from '#shared/outbox/relay.ts';
import { memoryPublisher } from '#shared/testing/memory-publisher.ts';
import { poolOf } from '../jobs/postgres-jobs.ts';
import { postgresBinaries, startPostgres } from '../support/postgres-server.ts';
import { registerSdk } from './sdk.ts';

const [binaries] = postgresBinaries();
const skip = !binaries && 'no postgres on this machine';

test("an outbox row keeps its request's trace, even if the call is repeated in another trace", {
  skip,
}, async (t) => {
  assert.ok(binaries !== undefined);
  const server = await startPostgres(binaries);
  const pool = poolOf(server.config);
  const sdk = registerSdk();
  t.after(async () => {
    sdk.close();
    await pool.end();
    await server.close();
  });
  await migrateOutbox(pool);
  const store = postgresOutbox(pool, { projectId: 'shop' });
  const publisher = memoryPublisher();
  const box = outbox(store, { relay: relay(store, publisher) });
  const message = { topic: 'orders', data: Buffer.from('x'), attributes: {} };
  const request = () =>
    trace.getTracer('shop').startActiveSpan('request', async (span) => ({
      added: await inTransaction(pool, (tx) => box.send(tx, message, { id: 'call', sequenceKey: 'key' })),
      traceId: span.spanContext().traceId,
    }));

  const [first, repeat] = [await request(), await request()];
  assert.equal(repeat.added.isRepeat, true);
  await repeat.added.afterCommit();
  assert.deepEqual(
    publisher.published.map(({ attributes }) => attributes['traceparent']?.split('-')[1]),
    [first.traceId],
  );
});
