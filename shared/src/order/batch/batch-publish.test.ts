import assert from 'node:assert/strict';
import { test } from 'node:test';
import { contextFor } from '../../core/context.ts';
import { PermanentError } from '../../core/errors.ts';
import type { Handler } from '../../core/handler.ts';
import { silent } from '../../core/log.ts';
import type { OutgoingMessage } from '../../core/message.ts';
import { ack } from '../../core/outcome.ts';
import { batchForwarding } from '../../publish/deferred.ts';
import { virtualClock } from '../../testing/virtual-clock.ts';
import { orderedDelivery } from '../in-order.ts';
import { memoryStreams } from '../memory.ts';

test("ordered messages are not published if the stream's lease expires while their batch is collected", async () => {
  const clock = virtualClock();
  const sent: OutgoingMessage[] = [];
  const publishBatch = async (messages: readonly OutgoingMessage[]) =>
    messages.map((one) => String(sent.push(one)));
  const publish = async (message: OutgoingMessage) => String(sent.push(message));
  const { publisher, allow } = batchForwarding({ publish, publishBatch }, 'target');
  const forward: Handler = async ({ id, data }) => {
    if (id === '2') clock.suspend(60_000);
    await publisher.publish({ topic: 'target', data, attributes: {} });
    return ack();
  };
  const handler = orderedDelivery(memoryStreams({ clock }), { clock, lease: '60s' }).middleware(
    allow(forward),
  );
  const { signal } = new AbortController();
  const context = { consumer: 'c', source: 's', now: clock.now, deadline: 300_000, signal, log: silent };
  const outcomes = ['1', '2'].map((id) => {
    const attributes = { sequenceKey: 'k', sequence: id };
    return handler({ id, data: Buffer.from(id), attributes, publishTime: new Date(clock.now()) }, context);
  });
  assert.deepEqual([await clock.until(Promise.all(outcomes)), sent], [[ack('held'), ack('held')], []]);
});

test('if a request is rejected after the lease expired, its messages are published under a new lease', async () => {
  const clock = virtualClock();
  const sent: string[] = [];
  const publish = async ({ data }: OutgoingMessage) => String(sent.push(String(data)));
  let requests = 0;
  const publishBatch = async () => {
    if ((requests += 1) === 1) clock.suspend(60_000);
    throw new PermanentError('BAD', 'rejected');
  };
  const { publisher, allow } = batchForwarding({ publish, publishBatch }, 'target');
  const forward: Handler = ({ data }) =>
    publisher.publish({ topic: 'target', data, attributes: {} }).then(() => ack());
  const handler = orderedDelivery(memoryStreams({ clock }), { clock, lease: '60s' }).middleware(
    allow(forward),
  );
  const outcomes = ['1', '2'].map((id) => {
    const attributes = { sequenceKey: 'k', sequence: id };
    const message = { id, data: Buffer.from(id), attributes, publishTime: new Date(0) };
    return handler(message, contextFor(clock, { consumer: 'c' }));
  });
  assert.deepEqual(await clock.until(Promise.all(outcomes)), [ack(), ack()]);
  assert.deepEqual([requests, sent], [2, ['1', '2']]);
});
