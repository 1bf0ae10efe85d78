import assert from 'node:assert/strict';
import { test } from 'node:test';
import { contextFor } from '../core/context.ts';
import { TransientError } from '../core/errors.ts';
import { silent, withCountedLines } from '../core/log.ts';
import { ack } from '../core/outcome.ts';
import { forwardList } from '../publish/forward-list.ts';
import { publishing } from '../publish/publishing.ts';
import { virtualClock } from '../testing/virtual-clock.ts';
import { createOrderedDelivery } from './in-order.ts';
import { memoryStreams } from './memory.ts';

/**
 * Holds the numbers 2 and 3 until 1 arrives. The shared publish of 1 and 2 fails once, so 1 is held too. Number 3 needs
 * no publish, and so finishes in both runs of the batch.
 */
async function releaseHeldMessages(log) {
  const clock = virtualClock();
  let hasFailed = false;
  const publish = async ({ data }) => {
    if (String(data) !== '2' || hasFailed) return 'id';
    hasFailed = true;
    throw new TransientError('DOWN', 'down');
  };
  const publishBatch = (messages) => Promise.all(messages.map(publish));
  const copy = async ({ id, data }) =>
    id === '3' ? ack('expired') : ack('handled', [{ topic: 'target', data, attributes: {} }]);
  const lists = { handler: forwardList(copy, publishBatch) };
  const order = createOrderedDelivery(memoryStreams({ clock }), { clock }, { lists });
  const forward = publishing({ publish })(copy);
  const handler = order.middleware(forward);
  const publishTime = new Date(clock.now());
  const deliver = (id) => {
    const message = {
      id,
      data: Buffer.from(id),
      attributes: { sequenceKey: 'k', sequence: id },
      publishTime,
    };
    return clock.until(handler(message, contextFor(clock, { consumer: 'c', log })));
  };
  for (const id of '32') await deliver(id);
  await clock.advance(5_000);
  await deliver('1');
  await clock.advance(60_000);
  assert.ok(hasFailed);
  await clock.until(order.sweep(forward)(contextFor(clock, { consumer: 'c', log })));
  assert.deepEqual(await deliver('3'), ack('stale'));
}

test('a held message is logged once with its wait, although its batch runs twice', async () => {
  const lines = [];
  const info = (text, fields) => void (text === 'released' && lines.push(fields));
  await releaseHeldMessages(withCountedLines({ ...silent, info }));
  assert.deepEqual(
    lines.map(({ messageId, reason, waitedMs }) => [messageId, reason, waitedMs >= 65_000]),
    [
      ['1', 'handled', true],
      ['2', 'handled', true],
      ['3', 'expired', true],
    ],
  );
});

test("a program's own log gets no INFO line for a released message", async () => {
  const texts = [];
  await releaseHeldMessages({ ...silent, info: (text) => void texts.push(text) });
  assert.ok(!texts.includes('released'));
});

test('a log that throws does not change the release of a message', async () => {
  const debug = (text) => assert.notEqual(text, 'released');
  await releaseHeldMessages({ ...silent, debug });
});
