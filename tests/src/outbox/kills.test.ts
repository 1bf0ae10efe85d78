/**
 * Kills outbox publishers at random, on the local stack and on Postgres, which is also killed. Every committed message
 * must arrive in order.
 */
import assert from 'node:assert/strict';
import { type ChildProcess, fork } from 'node:child_process';
import { test, type TestContext } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import { type Message, PubSub } from '@google-cloud/pubsub';
import { startFirestore, startPubsub, systemClock, until } from 'pubsub-guarantees-emulator';
import { silent } from '#shared/core/log.ts';
import { pubsubPublisher } from '#shared/publish/pubsub.ts';
import { end, heard } from '../support/child-processes.ts';
import { needsPostgres, postgresBinaries, startPostgres } from '../support/postgres-server.ts';
import { byDepth } from '#shared/fixtures/depth.ts';
import { pendingOf } from './pending-of.ts';
import { relay } from '#shared/outbox/relay.ts';
import type { PublishingTask } from './pubsub-worker.ts';
import { ordersOf, type StoreOfTask } from './stores.ts';

process.env['METADATA_SERVER_DETECTION'] ??= 'none';

/** The gate kills few processes, because each kill needs a process start. */
const KILLS = byDepth(2, 50);
const KEYS = 8;
const WORKERS = 2;
/** How long a killed database stays down. */
const AWAY_MS = 500;

type Server = Readonly<{
  store: StoreOfTask;
  /** Kills the database server with SIGKILL and restarts it. */
  killed?: () => Promise<void>;
  close(): Promise<unknown>;
}>;

const title = (where: string): string =>
  `publishers killed ${KILLS} times lose nothing, and their streams have no gap: ${where}`;

test(title('Firestore'), async (t) => {
  const server = await startFirestore({ clock: systemClock() });
  await killPublishers(t, {
    store: { kind: 'firestore', address: server.address },
    close: () => server.close(),
  });
});

const [binaries] = postgresBinaries();
test(title('Postgres, which is also killed once'), needsPostgres, async (t) => {
  const server = await startPostgres(binaries!);
  await killPublishers(t, {
    store: { kind: 'postgres', config: server.config },
    async killed() {
      await server.kill();
      await pause(AWAY_MS);
      await server.restart();
    },
    close: () => server.close(),
  });
});

async function killPublishers(t: TestContext, server: Server): Promise<void> {
  const pubsubServer = await startPubsub({ clock: systemClock() });
  const own = await ordersOf(server.store, true);
  const pubsub = new PubSub({ projectId: 'demo-project', apiEndpoint: pubsubServer.address });
  const publisher = pubsubPublisher(pubsub);
  const children = new Set<ChildProcess>();
  t.after(async () => {
    await Promise.all([...children].map(end));
    await publisher.close();
    await pubsub.close();
    await own.close();
    await Promise.all([server.close(), pubsubServer.close()]);
  });
  const [topic] = await pubsub.createTopic('orders');
  const [subscription] = await topic.createSubscription('orders', { enableMessageOrdering: true });

  let made = 0;
  const start = async (): Promise<ChildProcess> => {
    const name = `worker-${(made += 1)}`;
    const task: PublishingTask = { name, store: server.store, pubsub: pubsubServer.address, keys: KEYS };
    const child = fork(new URL('./pubsub-worker.ts', import.meta.url), [JSON.stringify(task)], {
      stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
    });
    children.add(child);
    await heard(child);
    return child;
  };
  const workers = Array.from({ length: WORKERS }, start);
  for (let kill = 0; kill < KILLS; kill += 1) {
    const victim = await workers.shift();
    await pause(200 + Math.random() * 1_000);
    // Starts the replacement first, so that a process is always running.
    if (kill < KILLS - 1) workers.push(start());
    if (victim !== undefined) await end(victim);
    if (kill === Math.floor((KILLS - 1) / 2)) await server.killed?.();
  }
  await Promise.all(workers);
  await Promise.all([...children].map(end));

  const { store } = own;
  const { signal } = new AbortController();
  const left = await pendingOf(store);
  const relayed = relay(store, publisher, { log: silent });
  await until(async () => {
    await relayed.sweep({ signal });
    return (await pendingOf(store)).length === 0;
  }, 'nothing is left in the outbox');
  const orders = await own.all();
  const received: Message[] = [];
  const missing = new Set(orders);
  subscription.on('message', (message: Message) => {
    message.ack();
    received.push(message);
    missing.delete(message.data.toString());
  });
  await until(
    () => missing.size === 0,
    () => `every order has its message, also ${[...missing].join(', ')}`,
  );
  await subscription.close();

  const firsts = new Map<string, number[]>();
  const seen = new Map<string, string>();
  for (const { data, attributes } of received) {
    const [text, dedupId = ''] = [data.toString(), attributes['dedupId']];
    assert.equal(seen.get(dedupId) ?? text, text);
    if (seen.has(dedupId)) continue;
    seen.set(dedupId, text);
    const key = attributes['sequenceKey'] ?? '';
    firsts.set(key, [...(firsts.get(key) ?? []), Number(attributes['sequence'])]);
  }
  const repeats = received.length - seen.size;
  t.diagnostic(
    `${KILLS} kills, ${orders.length} orders, ${left.length} left behind at the end, ${repeats} repeats`,
  );
  assert.equal(new Set(seen.values()).size, orders.length, 'and no message is without its order');
  for (const [key, numbers] of firsts) {
    assert.deepEqual(
      numbers,
      numbers.map((_, index) => index + 1),
      `${key} is in order and has no gap`,
    );
  }
}
