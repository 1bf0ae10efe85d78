/** Rows that programs in other languages write with plain SQL. */
import assert from 'node:assert/strict';
import type { Pool } from 'pg';
import { ack, type OutgoingMessage, silent } from 'pubsub-guarantees';
import { type JobStore, worker } from 'pubsub-guarantees/jobs';
import { outbox, relay } from 'pubsub-guarantees/outbox';
import type { PostgresTransaction } from 'pubsub-guarantees/outbox/postgres';
import { until } from 'pubsub-guarantees-emulator';
import { event, type Scenario, type TransactionalStores, textOf, topic } from '../scenario.ts';

type Stores = TransactionalStores<PostgresTransaction> &
  Readonly<{ pool: Pool; jobs: JobStore<PostgresTransaction> }>;

const insert = (pool: Pool, id: string) =>
  pool.query(
    `insert into outbox.outbox (id, aggregate_type, aggregate_id, type, payload)
     values ($1, 'order', '17', 'OrderPlaced', $2)`,
    [id, JSON.stringify(id)],
  );

async function send(pool: Pool, id: string, text = id): Promise<unknown> {
  const { rows } = await pool.query(
    `select number::int, is_repeat from outbox.outbox_send($1, $2::text,
       id => $3, sequence_key => 'user:4', ordering_key => 'user:4', attributes => '{"language": "en"}')`,
    [topic('mail'), text, id],
  );
  return rows[0];
}

export const sqlOutboxScenario: Scenario<Stores> = {
  name: 'sql-outbox',
  outcome: 'rows from SQL are published in order, repeats add nothing, and numbering continues',
  sinceFormat: 3,

  async write({ pool, outbox: store }, run) {
    await insert(pool, 'order 1');
    await send(pool, 'mail 1');
    await relay(store, run.publisher, { clock: run.clock, log: silent }).sweep(run.context());
    await insert(pool, 'order 2');
    await send(pool, 'mail 2');
    for (const payload of [`'bytes'::bytea`, `'["json"]'::json`, `'["jsonb"]'::jsonb`]) {
      await pool.query(`select outbox.outbox_send('events', ${payload})`);
    }
  },

  async resume(stores, run, { messages }) {
    const { pool } = stores;
    const { clock, publisher } = run;
    for (const id of ['order 1', 'order 2', 'order 3']) await insert(pool, id);
    assert.deepEqual(await send(pool, 'mail 1'), { number: 1, is_repeat: true });
    await assert.rejects(send(pool, 'mail 2', 'other data'), { code: '23505' });
    assert.deepEqual(await send(pool, 'mail 3'), { number: 3, is_repeat: false });
    await stores.transact(async (transaction) => {
      const slot = await outbox(stores.outbox, { clock }).reserve(transaction, { sequenceKey: 'user:4' });
      assert.deepEqual(slot.add(event('from the library')).numbers, [4]);
    });

    await relay(stores.outbox, publisher, { clock, log: silent }).sweep(run.context());
    const publishedTo = (id: string, all: readonly OutgoingMessage[] = publisher.published) =>
      all.filter((sent) => [id, topic(id)].includes(sent.topic));
    for (const [id, key, attributes, quote] of [
      ['order', 'order:17', { type: 'OrderPlaced' }, '"'],
      ['mail', 'user:4', { language: 'en' }, ''],
    ] as const) {
      const sequenceEpoch = publishedTo(id, messages)[0]?.attributes['sequenceEpoch'];
      assert.deepEqual(
        publishedTo(id).map((sent) => [textOf(sent), sent.orderingKey, { ...sent.attributes }]),
        ['2', '3'].map((sequence) => [
          `${quote}${id} ${sequence}${quote}`,
          key,
          { ...attributes, dedupId: `${id} ${sequence}`, sequenceKey: key, sequence, sequenceEpoch },
        ]),
      );
    }
    const others = publishedTo('events').map(textOf);
    assert.deepEqual(others.toSorted(), ['["json"]', '["jsonb"]', 'bytes', 'from the library']);
  },
};

const ENQUEUE = `select answer from jobs.enqueue_job('mail', 'send', '"single"', key => 'single')`;

export const sqlJobsScenario: Scenario<Stores> = {
  name: 'sql-jobs',
  outcome: 'jobs from SQL run, and their keys hold',
  sinceFormat: 3,

  async write({ pool }) {
    await pool.query(ENQUEUE);
    await pool.query(`select jobs.enqueue_jobs('[{"role": "mail", "kind": "send", "payload": "listed"}]')`);
  },

  async resume({ pool, jobs }) {
    assert.deepEqual((await pool.query(ENQUEUE)).rows, [{ answer: 'repeated' }]);
    const payloads: unknown[] = [];
    const collect = async ({ payload }: Readonly<{ payload: unknown }>) => {
      payloads.push(payload);
      return ack();
    };
    const roles = { mail: { runTimeout: '1m', handle: { send: collect } } } as const;
    const running = worker(jobs, roles, { poll: '10ms', log: silent, drainOnSigterm: false });
    try {
      await until(() => payloads.length >= 2, 'both jobs run');
    } finally {
      await running.stop();
    }
    assert.deepEqual(new Set(payloads), new Set(['single', 'listed']));
  },
};
