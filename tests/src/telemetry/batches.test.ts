/** Messages that share a Publish request keep their own traces and metrics. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { silent } from '#shared/core/log.ts';
import type { OutgoingMessage } from '#shared/core/message.ts';
import { dedupList } from '#shared/dedup/dedup-list.ts';
import { memoryClaims } from '#shared/dedup/memory.ts';
import { guarded } from '#shared/guarded.ts';
import { createOrderedDelivery } from '#shared/order/in-order.ts';
import { memoryStreams } from '#shared/order/memory.ts';
import { forwardList } from '#shared/publish/forward-list.ts';
import { forward } from '#shared/publish/forward.ts';
import { deliver } from '#shared/receive/index.ts';
import { virtualClock } from '#shared/testing/virtual-clock.ts';
import { registerSdk } from './sdk.ts';

const traceOf = (number: number): string => String(number).repeat(32);

test('messages that share a Publish request each have a send span in their own trace', async (t) => {
  const sdk = registerSdk();
  t.after(sdk.close);
  const clock = virtualClock();
  const requests: (readonly OutgoingMessage[])[] = [];
  const publisher = { publish: async () => assert.fail('a message was published alone') };
  const publishBatch = async (messages: readonly OutgoingMessage[]) => {
    requests.push(messages);
    return messages.map(() => 'id');
  };
  const listHandler = dedupList(
    memoryClaims({ clock }),
    { clock },
    forwardList(forward('target'), publishBatch),
  );
  const streams = createOrderedDelivery(
    memoryStreams({ clock }),
    { clock },
    { lists: { handler: listHandler } },
  );
  const handler = guarded(forward('target'), {
    publisher,
    deadLetterTopic: 'dead-letters',
    inOrder: streams.middleware,
  });
  const send = (number: number) => {
    const traceparent = `00-${traceOf(number)}-${'b'.repeat(16)}-01`;
    const attributes = { sequenceKey: 'k', sequence: String(number), traceparent };
    const message = {
      id: `m${number}`,
      data: Buffer.from('x'),
      attributes,
      publishTime: new Date(clock.now()),
    };
    return deliver(handler, message, {
      consumer: 'c',
      source: 'in',
      clock,
      log: silent,
      handlerTimeout: '60s',
    });
  };
  await clock.until(send(3));
  await clock.until(Promise.all([send(1), send(2)]));

  const spans = sdk
    .spans()
    .filter(({ name }) => name === 'send target')
    .map((span) => span.spanContext());
  assert.deepEqual(
    spans.map(({ traceId }) => traceId),
    [1, 2, 3].map(traceOf),
  );
  assert.deepEqual(
    requests.map((messages) => messages.map(({ attributes }) => attributes['traceparent'])),
    [spans.map(({ traceId, spanId }) => `00-${traceId}-${spanId}-01`)],
  );
  const parentNameOf = (span) =>
    sdk.spans().find((other) => other.spanContext().spanId === span.parentSpanContext?.spanId)?.name;
  assert.deepEqual(
    sdk.spans().flatMap((span) => (['send target', 'once'].includes(span.name) ? parentNameOf(span) : [])),
    ['once', 'once', 'once', 'in order', 'in order', 'process held'],
  );
  const durations = await sdk.points('messaging.process.duration');
  assert.deepEqual(
    durations.map(({ value }) => value),
    [3],
  );
});
