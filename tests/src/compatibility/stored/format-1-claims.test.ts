/** Claims, inbox records and counters written by release 65754f7. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Redis } from 'ioredis';
import { compose, type Message } from 'pubsub-guarantees';
import { type ClaimStore, dedup, inbox } from 'pubsub-guarantees/dedup';
import { firestoreClaims, firestoreInbox } from 'pubsub-guarantees/dedup/firestore';
import { redisClaims } from 'pubsub-guarantees/dedup/redis';
import { firestoreCounters } from 'pubsub-guarantees/order/firestore';
import { firestoreOutbox } from 'pubsub-guarantees/outbox/firestore';
import { sequencer } from 'pubsub-guarantees/sequence';
import { hasRedisServer, startRedis } from '../../support/redis-server.ts';
import type { Documents } from './documents.ts';
import { HOUR, message, MESSAGE_IDS, MINUTE } from './format-1-scenario.ts';
import { publishedData, readFixture, type State, summarise, upgradedState } from './format-1-state.ts';

async function checkClaims(state: State, store: ClaimStore, endLease: () => unknown): Promise<void> {
  const handler = compose(state.handler, [dedup(store, { clock: state.clock, waitBudget: '0ms' })]);
  const deliver = async (delivered: Message) => summarise(await handler(delivered, state.context()));
  for (const id of MESSAGE_IDS) assert.equal(await deliver(message(id)), 'duplicate');
  assert.equal(await deliver(message('2', { dedupId: 'paid' }, 'payment')), 'duplicate');
  assert.equal(await deliver(message('3', { dedupId: 'paid' }, 'other')), 'deadLetter DEDUP_CONFLICT');
  assert.equal(await deliver(message('crashed')), 'retry IN_PROGRESS_ELSEWHERE');
  await endLease();
  assert.equal(await deliver(message('crashed')), 'handled');
  assert.deepEqual(state.handled, ['crashed']);
}

test('format 1 claims in Firestore drop duplicates, and a crashed claim is taken over', async (t) => {
  const state = await upgradedState(t);
  const { firestore, clock } = state;
  await checkClaims(state, firestoreClaims(firestore, { clock }), () => clock.set(clock.now() + MINUTE));
});

const skip = !hasRedisServer() && 'redis-server is not installed';

test('format 1 claims in Redis drop duplicates, and a crashed claim is taken over', { skip }, async (t) => {
  const server = await startRedis();
  const redis = new Redis(server.port, '127.0.0.1');
  t.after(async () => {
    redis.disconnect();
    await server.close();
  });
  const records = Object.entries(
    readFixture('redis.json') as Record<string, { base64: string; ttlMs: number }>,
  );
  for (const [key, { base64, ttlMs }] of records)
    await redis.set(key, Buffer.from(base64, 'base64'), 'PX', ttlMs);
  const store = redisClaims(redis);
  // Redis's clock cannot be advanced. The lease is part of the key's time to live, so shortening that ends the lease.
  const endLease = () => Promise.all(records.map(([key, { ttlMs }]) => redis.pexpire(key, ttlMs - MINUTE)));
  await checkClaims(await upgradedState(t), store, endLease);

  const request = { key: 'plain', owner: 'new', fingerprint: 'plain', messageId: '8' };
  assert.deepEqual(await store.claim({ ...request, leaseMs: MINUTE, retentionMs: HOUR, mayTakeOver: true }), {
    kind: 'duplicate',
    fingerprint: 'plain',
    messageId: '7',
  });
});

test('a redelivery publishes the unpublished format 1 inbox rows once and in order', async (t) => {
  const { firestore, clock, publisher, handler, handled, context } = await upgradedState(t);
  const store = firestoreInbox(firestore, { clock, outbox: firestoreOutbox(firestore, { clock }) });
  const receive = inbox(store, { clock, publisher })(handler);
  for (const id of ['published', 'unpublished', 'partial', 'unpublished']) {
    assert.equal(summarise(await receive(message(`inbox-${id}`), context())), 'duplicate');
  }
  assert.deepEqual(handled, []);
  assert.deepEqual(publishedData(publisher), [
    'inbox-unpublished 1',
    'inbox-unpublished 2',
    'inbox-unpublished 3',
    'inbox-partial 2',
    'inbox-partial 3',
  ]);
});

test('format 1 counters continue with the next number and the same epoch', async (t) => {
  const { firestore, clock } = await upgradedState(t);
  const { documents } = readFixture('firestore.json') as { documents: Documents };
  const epochs = Object.values(documents).map((fields) => fields['epoch']);
  const unscoped = await sequencer(firestoreCounters(firestore, { clock })).next('tickets');
  const scoped = await sequencer(firestoreCounters(firestore, { clock, scope: 'eu' })).next('tickets');
  assert.deepEqual([unscoped.number, scoped.number], [2, 3]);
  assert.ok(epochs.includes(unscoped.epoch) && epochs.includes(scoped.epoch));
});
