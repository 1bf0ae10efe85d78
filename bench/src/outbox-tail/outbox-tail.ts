/**
 * Commit-to-publish latency of the Postgres outbox. Two relays run at the same time, each on its own schema: one tails
 * the log, and one polls at the default interval. Each transaction writes a row for both. A latency starts just before
 * COMMIT is sent and ends when the local Pub/Sub server confirms the publish to Google's client.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { consoleLog, type Log, type Publisher } from 'pubsub-guarantees';
import { outbox, relay } from 'pubsub-guarantees/outbox';
import { inTransaction, migrateOutbox, postgresOutbox } from 'pubsub-guarantees/outbox/postgres';
import { postgresTail } from 'pubsub-guarantees/outbox/postgres-tail';
import { pubsubClient, pubsubPublisher } from 'pubsub-guarantees/publish/pubsub';
import { startPubsub, systemClock, until } from 'pubsub-guarantees-emulator';
import { type Ground, openGround, type Print } from '../jobs/postgres-setup.ts';
import { limits } from '../limits.ts';
import { median, percentile } from '../median.ts';

const TRANSACTIONS = 500;
const GAP_MS = 50;
const KEYS = 10;
const [PROJECT, TOPIC] = ['bench', 'orders'];

export async function outboxTail(print: Print, size: number): Promise<object> {
  process.env['METADATA_SERVER_DETECTION'] = 'none';
  const ground = await openGround(print, { wal_level: 'logical' });
  if (ground === undefined) return { skipped: 'postgres' };
  const broker = await startPubsub({ clock: systemClock() });
  const client = pubsubClient({ projectId: PROJECT, emulatorHost: broker.address });
  const publisher = pubsubPublisher(client);
  try {
    await client.createTopic(TOPIC);
    await publisher.publish({ topic: TOPIC, data: Buffer.from('opens the connection'), attributes: {} });
    const count = Math.ceil(TRANSACTIONS * size);
    print(
      `Postgres ${ground.version}, commits to disk; ${count} transactions, ${GAP_MS} ms apart, ${KEYS} keys`,
    );
    const [tailing, polling] = await measure(ground, publisher, count);
    for (const [name, { p50Ms, p99Ms }] of Object.entries({ tailing, polling }))
      print(`${name}: p50 ${p50Ms} ms, p99 ${p99Ms} ms`);
    const { atMost, missed } = limits(print);
    atMost('p99 of tailing ÷ polling', tailing.p99Ms / polling.p99Ms, 0.1);
    return { postgres: ground.version, size, tailing, polling, missed: missed() };
  } finally {
    await publisher.close();
    await client.close();
    await broker.close();
    await ground.close();
  }
}

async function measure({ pool, config }: Ground, publisher: Publisher, count: number) {
  const committedAt: number[] = [];
  const openSide = async (schema: string) => {
    await migrateOutbox(pool, { schema });
    const latencies = new Map<number, number>();
    const timed: Publisher = {
      async publish(message) {
        const id = await publisher.publish(message);
        const index = Number(Buffer.from(message.data).toString());
        if (!latencies.has(index))
          latencies.set(index, performance.now() - (committedAt[index] ?? Number.NaN));
        return id;
      },
    };
    return { store: postgresOutbox(pool, { projectId: PROJECT, schema }), timed, latencies };
  };
  const [tailing, polling] = [await openSide('tailing'), await openSide('polling')];
  await pool.query(`create publication tailing_tail for table tailing.outbox_row with (publish = 'insert')`);
  let isTailing = false;
  const log: Log = {
    ...consoleLog(),
    info: (_text, fields) => void (isTailing ||= fields?.['event'] === 'outbox_tail_started'),
  };
  const tail = postgresTail({ connection: config, schema: 'tailing' });
  const stop = new AbortController();
  const relays = [
    relay(tailing.store, tailing.timed, { tail, log }).run(stop.signal),
    relay(polling.store, polling.timed).run(stop.signal),
  ];
  try {
    await until(() => isTailing, 'the tail has started');
    for (let index = 0; index < count; index += 1) {
      await inTransaction(pool, async (tx) => {
        for (const { store } of [tailing, polling]) {
          const slot = await outbox(store).reserve(tx, { sequenceKey: `order-${index % KEYS}` });
          slot.add({ topic: TOPIC, data: Buffer.from(String(index)), attributes: {} });
          await store.written(tx);
        }
        committedAt[index] = performance.now();
      });
      await sleep(GAP_MS);
    }
    await until(
      () => tailing.latencies.size + polling.latencies.size === 2 * count,
      'all rows are published',
    );
    return [summarize(tailing.latencies), summarize(polling.latencies)] as const;
  } finally {
    stop.abort();
    await Promise.all(relays);
  }
}

function summarize(latencies: ReadonlyMap<number, number>): Readonly<{ p50Ms: number; p99Ms: number }> {
  const all = [...latencies.values()];
  return { p50Ms: Math.round(median(all)), p99Ms: Math.round(percentile(all, 0.99)) };
}
