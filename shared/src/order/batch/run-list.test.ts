import assert from 'node:assert/strict';
import { test } from 'node:test';
import { sleep } from '../../core/clock.ts';
import { compose } from '../../core/compose.ts';
import { contextFor } from '../../core/context.ts';
import { PermanentError } from '../../core/errors.ts';
import { ack } from '../../core/outcome.ts';
import { dedupList } from '../../dedup/dedup-list.ts';
import { dedup } from '../../dedup/dedup.ts';
import { memoryClaims } from '../../dedup/memory.ts';
import { forwardList } from '../../publish/forward-list.ts';
import { publishing } from '../../publish/publishing.ts';
import { virtualClock } from '../../testing/virtual-clock.ts';
import { createOrderedDelivery } from '../in-order.ts';
import { memoryStreams } from '../memory.ts';

/** Delivers the messages together. Returns their outcomes, and the IDs of each request that Pub/Sub stored. */
async function forwardAll(count, { onForward, onRequest, excludes, bytes = 1 }) {
  const clock = virtualClock();
  const requests = [];
  const publishBatch = async (messages) => {
    onRequest?.(messages, clock);
    requests.push(messages.map(({ attributes }) => attributes.id).join(' '));
    return messages.map(() => 'id');
  };
  const forward = async ({ id, data }) => {
    onForward?.(id, clock);
    return ack('handled', [{ topic: 'target', data, attributes: { id } }]);
  };
  const lists = { handler: forwardList(forward, publishBatch), excludes };
  const streams = createOrderedDelivery(memoryStreams({ clock }), { clock, lease: '60s' }, { lists });
  const publish = async (message) => (await publishBatch([message])).join();
  const handler = streams.middleware(compose(forward, [publishing({ publish })]));
  const outcomes = Array.from({ length: count }, (_, index) => {
    const id = String(index + 1);
    const attributes = { sequenceKey: 'k', sequence: id };
    const message = { id, data: Buffer.alloc(bytes), attributes, publishTime: new Date(0) };
    return handler(message, contextFor(clock, { consumer: 'c', timeout: '5m' }));
  });
  return { outcomes: await clock.until(Promise.all(outcomes)), requests };
}

test("a list is not published if the stream's lease expires while it is prepared", async () => {
  const result = await forwardAll(2, { onForward: (id, clock) => id === '2' && clock.suspend(60_000) });
  assert.deepEqual(result, { outcomes: [ack('held'), ack('held')], requests: [] });
});

test('if a request is rejected after the lease expired, its messages are published under a new lease', async () => {
  let rejections = 0;
  const onRequest = (messages, clock) => {
    if (messages.length === 1) return;
    if ((rejections += 1) === 1) clock.suspend(60_000);
    throw new PermanentError('BAD', 'rejected');
  };
  assert.deepEqual(await forwardAll(2, { onRequest }), { outcomes: [ack(), ack()], requests: ['1', '2'] });
  assert.equal(rejections, 2);
});

test('an excluded message runs by itself, between the lists of its neighbors', async () => {
  const { requests } = await forwardAll(5, { excludes: ({ id }) => id === '3' });
  assert.deepEqual(requests, ['1 2', '3', '4 5']);
});

test('a list ends before the message that would make it larger than 1 MB', async () => {
  const { requests } = await forwardAll(5, { bytes: 400_000 });
  assert.deepEqual(requests, ['1 2', '3 4', '5']);
});

test('a message that cannot be forwarded fails after its predecessors are published', async () => {
  const onForward = (id) => {
    if (id === '3') throw new PermanentError('BAD', 'invalid');
  };
  assert.deepEqual(await forwardAll(4, { onForward }), {
    outcomes: [ack(), ack(), ack('held'), ack('held')],
    requests: ['1 2'],
  });
});

test('a message that is too large for a list is claimed early, but the first message of a list is not', async () => {
  const clock = virtualClock();
  const claims = memoryClaims({ clock });
  const calls = [];
  const store = {
    ...claims,
    claim(request) {
      calls.push(`claim ${request.messageId}`);
      return claims.claim(request);
    },
    async complete(held) {
      await sleep(clock, 10);
      calls.push(`recorded ${held.request.messageId}`);
      return claims.complete(held);
    },
  };
  const runList = async (list) => {
    calls.push(`list ${list.map(({ message }) => message.id).join(' ')}`);
    return list.map(() => ack());
  };
  const lists = { handler: dedupList(store, { clock }, runList) };
  const streams = createOrderedDelivery(memoryStreams({ clock }), { clock }, { lists });
  const handler = streams.middleware(dedup(store, { clock })(async () => ack()));
  const outcomes = [2_000_000, 2_000_000, 1, 1].map((bytes, index) => {
    const id = String(index + 1);
    const attributes = { sequenceKey: 'k', sequence: id };
    const message = { id, data: Buffer.alloc(bytes), attributes, publishTime: new Date(0) };
    return handler(message, contextFor(clock, { consumer: 'c', timeout: '5m' }));
  });
  await clock.until(Promise.all(outcomes));
  assert.deepEqual(calls, ['claim 1', 'claim 2', 'recorded 1', 'recorded 2', 'list 3 4']);
});
