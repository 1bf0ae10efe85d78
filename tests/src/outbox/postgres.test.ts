/** Tests the outbox in a real Postgres: the contract, and messages that are committed with a job's completion. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { silent } from '#shared/core/log.ts';
import { inTransaction, jobOutbox, migrate, postgresJobs } from '#shared/jobs/postgres/index.ts';
import { complete } from '#shared/jobs/outcome.ts';
import { worker } from '#shared/jobs/worker.ts';
import { outboxContract } from '#shared/contracts/outbox/store.ts';
import { outbox } from '#shared/outbox/outbox.ts';
import { migrateOutbox, postgresOutbox, type PostgresTransaction } from '#shared/outbox/postgres/index.ts';
import { relay } from '#shared/outbox/relay.ts';
import { memoryPublisher } from '#shared/testing/memory-publisher.ts';
import { poolOf } from '../jobs/postgres-jobs.ts';
import { needsPgbouncer, pgbouncerProgram, startPgbouncer } from '../support/pgbouncer.ts';
import { needsPostgres, postgresBinaries, startPostgres } from '../support/postgres-server.ts';

const versions = postgresBinaries();
const [binaries] = versions;
const PROJECT = { projectId: 'shop' } as const;

async function open(version = binaries, pgbouncer?: string) {
  assert.ok(version !== undefined);
  const server = await startPostgres(version);
  const pooler = pgbouncer === undefined ? undefined : await startPgbouncer(pgbouncer, server, 6);
  const pool = poolOf((pooler ?? server).config);
  const close = async (): Promise<void> => {
    await pool.end();
    await pooler?.close();
    await server.close();
  };
  await migrateOutbox(pool).catch(async (error: unknown) => {
    await close();
    throw error;
  });
  return { pool, store: postgresOutbox(pool, PROJECT), close };
}

describe('the outbox contract holds in Postgres', needsPostgres, () => {
  const contract = (name: string, ...where: Parameters<typeof open>): void =>
    outboxContract(name, async () => {
      const { pool, store, close } = await open(...where);
      return { store, transact: (work) => inTransaction(pool, work), close };
    });
  for (const version of versions) contract(`Postgres ${version.name}`, version);
  describe('the outbox contract holds through PgBouncer', needsPgbouncer, () => {
    contract(`Postgres ${binaries!.name} behind PgBouncer in transaction mode`, binaries, pgbouncerProgram());
  });

  test('a failed row insert fails its transaction, whether or not the caller awaits written()', async (t) => {
    const { pool, store, close } = await open();
    t.after(close);
    const message = { topic: 't', data: Buffer.from('x'), attributes: {} };
    const add = (id: string, waits: boolean) =>
      inTransaction(pool, async (tx) => {
        const slot = await outbox(store).reserve(tx, { id });
        // The rollback removes this constraint.
        await tx.query(`alter table outbox.outbox_row add check (topic <> 't')`);
        store.writeSlot(tx, {
          rows: [
            {
              id: '2d711642b726b04401627ca9fbac32f5c8530fb1903cc4db02258717921a4881',
              topic: 't',
              message: Buffer.alloc(1),
            },
          ],
        });
        if (waits) await store.written(tx);
        return slot.isRepeat;
      });
    await assert.rejects(add('a', true), { code: 'STORE_REFUSED' });
    await assert.rejects(add('b', false), { code: 'STORE_REFUSED' });
    const { rows } = await pool.query('select from outbox.outbox_row');
    assert.equal(rows.length, 0);
    await inTransaction(pool, async (tx) => (await outbox(store).reserve(tx)).add(message));
    assert.equal((await pool.query('select from outbox.outbox_row')).rows.length, 1);
  });

  test('repeated reserve calls all add their messages, within a transaction and on a reused client', async (t) => {
    const { pool, store, close } = await open();
    t.after(close);
    const box = outbox(store);
    const addTwice = async (tx: PostgresTransaction): Promise<void> => {
      for (const slot of [{ sequenceKey: 'k' }, { sequenceKey: 'k' }, {}, {}]) {
        (await box.reserve(tx, slot)).add({ topic: 't', data: Buffer.from('x'), attributes: {} });
        await store.written(tx);
      }
    };
    await inTransaction(pool, addTwice);
    const client = await pool.connect();
    for (let turn = 0; turn < 2; turn += 1) {
      await client.query('begin');
      await addTwice(client);
      await client.query('commit');
    }
    client.release();
    const { rows } = await pool.query('select number::int from outbox.outbox_row order by 1');
    assert.deepEqual(
      rows.map(({ number }) => number),
      [1, 2, 3, 4, 5, 6, ...Array(6).fill(null)],
    );
  });

  test("a completed job's messages are published once, and sent rows are deleted after their retention", async (t) => {
    const { pool, store, close } = await open();
    t.after(close);
    await migrate(pool);
    const jobs = postgresJobs(pool, { outbox: jobOutbox(store), log: silent });
    await jobs.submit([1, 2, 3].map((payload) => ({ role: 'r', kind: 'k', payload })));
    let ended = 0;
    const all = Promise.withResolvers<void>();
    const running = worker(
      jobs,
      {
        r: {
          runTimeout: '1m',
          retry: { min: '1ms' },
          handle: {
            async k(job) {
              if (job.payload === 2 && job.attempt === 1) throw new Error('once more');
              ended += 1;
              if (ended === 3) all.resolve();
              return complete({
                publish: [
                  {
                    topic: 'scenes',
                    data: Buffer.from(`scene ${String(job.payload as number)}`),
                    attributes: {},
                  },
                ],
              });
            },
          },
        },
      },
      { concurrency: 2, poll: '20ms', drainOnSigterm: false, log: silent },
    );
    await all.promise;
    await running.stop();
    const publisher = memoryPublisher();
    const { signal } = new AbortController();
    const first = relay(store, publisher, { log: silent });
    assert.equal((await first.sweep({ signal })).done, 3);
    assert.equal((await first.sweep({ signal })).done, 0);
    const texts = publisher.published.map(({ data }) => Buffer.from(data).toString());
    assert.deepEqual(
      texts.toSorted((one, other) => one.localeCompare(other)),
      ['scene 1', 'scene 2', 'scene 3'],
    );
    assert.equal(publisher.published[0]?.topic, 'projects/shop/topics/scenes');
    assert.equal(await store.deleteExpired(), 0);
    assert.equal(await postgresOutbox(pool, { ...PROJECT, retention: '0ms' }).deleteExpired(), 3);
  });
});
