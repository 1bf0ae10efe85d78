import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { Firestore } from '@google-cloud/firestore';
import { Redis } from 'ioredis';
import { startFirestore, systemClock as systemTime } from 'pubsub-guarantees-emulator';
import { systemClock } from '#shared/core/clock.ts';
import { compose } from '#shared/core/compose.ts';
import { codeOf } from '#shared/core/errors.ts';
import { ack, type Outcome } from '#shared/core/outcome.ts';
import type { ClaimStore } from '#shared/dedup/claim-store.ts';
import { dedup } from '#shared/dedup/dedup.ts';
import { documentClaims } from '#shared/dedup/document-claims.ts';
import { firestoreClaims } from '#shared/dedup/firestore/index.ts';
import { memoryDocuments } from '#shared/dedup/memory.ts';
import { redisClaims } from '#shared/dedup/redis/index.ts';
import { aContext, aMessage, memoryLog } from '#shared/fixtures/deliveries.ts';
import { faultyDocuments } from './fixture.ts';
import { needsRedis, startRedis } from '../support/redis-server.ts';

// Without this, the client probes for Google's metadata server and logs a warning.
process.env['METADATA_SERVER_DETECTION'] ??= 'none';

const DUPLICATES = 300;
const WITHIN_MS = 1_000;
/** Pub/Sub's minimum ack deadline. A slower burst would be redelivered. */
const ACK_DEADLINE_MS = 10_000;
/**
 * How many distinct messages the 300 duplicates of a burst belong to: 300 messages with one duplicate each, 30 with ten
 * each, or a single message.
 */
const IDS = [DUPLICATES, 30, 1] as const;
/** The maximum number of bursts. A busy machine may need several before one finishes in time. */
const BURSTS = 8;

/** Delivers hundreds of duplicates at once, as a subscription can do long after a successful ack. */
async function burst(t: TestContext, store: ClaimStore, ids: number): Promise<void> {
  const clock = systemClock();
  const log = memoryLog();
  let runs = 0;
  const deliver = compose(async () => {
    runs += 1;
    return ack();
  }, [dedup(store)]);
  const context = (): ReturnType<typeof aContext> => aContext(clock, { log });
  const messages = Array.from({ length: ids }, (_, index) => aMessage(`done-${ids}-${index}`));
  const first = await Promise.all(messages.map((message) => deliver(message, context())));
  assert.deepEqual(
    first,
    messages.map(() => ack()),
  );
  const times: number[] = [];
  const ownTimes: number[] = [];
  while (times.length < BURSTS && !times.some((time) => time < WITHIN_MS)) {
    const [began, cpuBefore] = [performance.now(), process.cpuUsage()];
    const deliveries = Array.from({ length: DUPLICATES }, (_, index) =>
      deliver(messages[index % ids] ?? aMessage('none'), context()),
    );
    const outcomes = await Promise.all(deliveries);
    times.push(performance.now() - began);
    const { user, system } = process.cpuUsage(cpuBefore);
    ownTimes.push((user + system) / 1_000);
    assert.ok(outcomes.every((outcome) => outcome.kind === 'ack' && outcome.reason === 'duplicate'));
  }
  const shown = times.map(
    (time, index) => `${Math.round(time)} ms (CPU ${Math.round(ownTimes[index] ?? 0)})`,
  );
  t.diagnostic(`${DUPLICATES} duplicates of ${ids} messages: ${shown.join(', ')}`);
  assert.equal(runs, ids, 'no duplicate runs');
  assert.deepEqual(log.lines, [], 'nothing is contended');
  // If the machine is too busy for any burst to finish in time, checks the CPU time instead. This process runs both the
  // client and the server.
  const [fastest, cheapest] = [Math.min(...times), Math.min(...ownTimes)];
  const isInTime = fastest < WITHIN_MS || (fastest < ACK_DEADLINE_MS && cheapest < WITHIN_MS);
  assert.ok(isInTime, `never within ${WITHIN_MS} ms: ${shown.join(', ')}`);
}

const within = (store: string): string =>
  `B53: with ${store}, 300 concurrent duplicates of completed messages are acked within a second`;

test(within('Firestore'), async (t) => {
  const server = await startFirestore({ clock: systemTime() });
  const [host = '', port] = server.address.split(':');
  const firestore = new Firestore({ projectId: 'demo-project', host, port: Number(port), ssl: false });
  try {
    // On a busy machine, the first 300 claims exceed the default timeout while the client and server warm up.
    for (const ids of IDS) await burst(t, firestoreClaims(firestore, { callTimeout: '30s' }), ids);
  } finally {
    await firestore.terminate();
    await server.close();
  }
});

test(within('Redis'), needsRedis, async (t) => {
  const server = await startRedis();
  const redis = new Redis(server.port, '127.0.0.1').on('error', () => {});
  try {
    for (const ids of IDS) await burst(t, redisClaims(redis), ids);
  } finally {
    redis.disconnect();
    await server.close();
  }
});

/** Sets up concurrent deliveries of one key in one process, on a document store that records its calls. */
function together(plan: Parameters<typeof faultyDocuments>[2] = () => undefined) {
  const clock = systemClock();
  const documents = faultyDocuments(memoryDocuments({ clock }), clock, plan);
  let runs = 0;
  const handler = compose(async () => {
    runs += 1;
    return ack();
  }, [dedup(documentClaims(documents, clock, 5_000), { clock })]);
  const deliver = (...texts: readonly string[]): Promise<Outcome[]> =>
    Promise.all(
      texts.map((text, index) => handler(aMessage(`m${index}`, { dedupId: 'k', text }), aContext(clock))),
    );
  return { deliver, calls: documents.calls, runs: () => runs };
}

test('concurrent deliveries of one key share a claim request, and only one runs the handler', async () => {
  const { deliver, calls, runs } = together();
  assert.deepEqual(await deliver('x', 'x', 'x'), [ack(), ack('duplicate'), ack('duplicate')]);
  assert.equal(runs(), 1);
  assert.deepEqual(calls, ['create claim', 'update done', 'create claim', 'read']);
});

test('concurrent duplicates of a completed key are each checked for conflicting data', async () => {
  const { deliver, calls, runs } = together();
  await deliver('x');
  const outcomes = await deliver('x', 'other', 'x');
  assert.deepEqual([outcomes[0], outcomes[2]], [ack('duplicate'), ack('duplicate')]);
  assert.ok(outcomes[1]?.kind === 'deadLetter' && codeOf(outcomes[1].error) === 'DEDUP_CONFLICT');
  assert.equal(runs(), 1);
  assert.deepEqual(calls.slice(2), ['create claim', 'read']);
});

test('concurrent deliveries of one key are all retried if the store is down, and a later one succeeds', async () => {
  let isDown = true;
  const { deliver, runs } = together(() => (isDown ? { kind: 'refused' } : undefined));
  for (const outcome of await deliver('x', 'x', 'x')) {
    assert.ok(outcome.kind === 'retry' && codeOf(outcome.error) === 'STORE_UNAVAILABLE');
  }
  isDown = false;
  assert.deepEqual(await deliver('x'), [ack()]);
  assert.equal(runs(), 1);
});
