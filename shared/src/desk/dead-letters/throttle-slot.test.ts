import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PermanentError } from '../../core/errors.ts';
import { ack } from '../../core/outcome.ts';
import { dedup } from '../../dedup/dedup.ts';
import { retryLater } from '../../delay/retry-later.ts';
import { deskWorld, topicOf } from '../../fixtures/desk-world.ts';
import { guarded } from '../../guarded.ts';
import { throttle } from '../../policies/throttle.ts';
import { memoryThrottle } from '../../policies/throttle/memory.ts';
import { decodeDelayed } from '../../tasks/task-body.ts';
import { isActive, progressOf } from '../plans/plan.ts';

const THROTTLE = { key: 'attribute:account', limit: 1, per: '1m' } as const;

const ALL = { from: '2000-01-01T00:00:00Z' };

/** Stores 13 dead letters. The handler throws `error` for the last item of the second canary step. */
async function setUp(hasClaims: boolean, error?: Error) {
  const world = deskWorld();
  const { clock, desk, queue, claims, subscribers } = world;
  const shop = desk.description.functions[0]!;
  const stores = { ...desk.storesOf(shop), throttle: memoryThrottle({ clock }) };
  Object.assign(shop, { throttle: THROTTLE }, hasClaims ? {} : { claims: undefined });
  Object.assign(desk, { storesOf: () => stores });
  const topic = topicOf('shop-return');
  const handler = guarded(
    async ({ data }) => (error && String(data) === '11' ? Promise.reject(error) : ack()),
    {
      publisher: desk.publisher,
      deadLetterTopic: topicOf('dead'),
      returnSubscription: 'shop-return',
      retryLater: retryLater(queue, { topic, clock }),
      throttle: throttle(stores.throttle, { ...THROTTLE, clock }),
      ...(hasClaims && { once: dedup(claims, { clock }) }),
    },
  );
  subscribers.set(topic, ['shop', handler]);
  queue.dispatchTo(async ({ body }) => {
    await desk.publisher.publish({ ...decodeDelayed(body).message, topic });
    return { status: 204 };
  });
  for (let id = 1; id <= 13; id += 1)
    await world.publish('dead', `${id}`, { dedupId: `${id}`, account: 'a' });
  return world;
}

const retryAll = async (hasClaims: boolean, error?: Error): Promise<string> =>
  progressOf(await (await setUp(hasClaims, error)).run('dead-letters relaunch', ALL));

test('a stopped plan does not wait for the end of a long line', async () => {
  const world = await setUp(true);
  const { ask, sweep, clock } = world;
  for (let id = 1; id <= 60; id += 1)
    await world.publish('shop-return', 'live', { dedupId: `live-${id}`, account: 'a' });
  const { id } = await ask('dead-letters relaunch', ALL);
  await ask('plans apply', { id, reason: 'Fixed.' });
  await ask('plans stop', { id });
  for (
    const endMs = clock.now() + 10 * 60_000;
    clock.now() < endMs && isActive(await ask('plans show', { id }));
  )
    await sweep();
  assert.equal(progressOf(await ask('plans show', { id })), '12 pending, 1 unknown');
});

test('a retry plan waits for the slots of a throttle', async () => {
  assert.equal(await retryAll(true), '13 done');
});

test('a retry plan stops if a throttled message keeps failing and retrying', async () => {
  assert.equal(await retryAll(true, new Error('down')), '2 pending, 10 done, 1 failed');
});

test('a retry plan without claims stops if a throttled message becomes a dead letter at its slot', async () => {
  assert.equal(await retryAll(false, new PermanentError('BUG', 'again')), '2 pending, 1 failed, 10 unknown');
});
