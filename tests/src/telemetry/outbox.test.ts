/**
 * Tests the trace context in outbox rows. The memory store is sufficient, because every store keeps the same encoded
 * row.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { trace } from '@opentelemetry/api';
import { outboxSender } from '#shared/outbox/sender.ts';
import { memoryOutbox } from '#shared/outbox/memory/index.ts';
import { relay } from '#shared/outbox/relay.ts';
import { outgoingOf, rowOf } from '#shared/outbox/rows.ts';
import { memoryPublisher } from '#shared/testing/memory-publisher.ts';
import { registerSdk } from './sdk.ts';

const message = { topic: 'orders', data: Buffer.alloc(20_000), attributes: {} };

test("outbox messages that are batched into one commit each keep their sender's trace", async (t) => {
  const sdk = registerSdk();
  t.after(() => sdk.close());
  const store = memoryOutbox();
  const publisher = memoryPublisher();
  const { send } = outboxSender(store, (work) => store.transact(work), { relay: relay(store, publisher) });
  const sendInSpan = (): Promise<string> =>
    trace.getTracer('shop').startActiveSpan('request', async (span) => {
      await send('key', message);
      return span.spanContext().traceId;
    });
  const traceIds = await Promise.all([
    sendInSpan(),
    sendInSpan(),
    send('key', message).then(() => undefined),
    sendInSpan(),
  ]);
  assert.deepEqual(
    publisher.published.map(({ attributes }) => attributes['traceparent']?.split('-')[1]),
    traceIds,
  );
});

test('the trace context is omitted if it would push a message over the row or size limit', (t) => {
  const sdk = registerSdk();
  t.after(() => sdk.close());
  const limits = { maxMessageBytes: 1e6, maxBytes: 1e6, project: 'p', nowMs: 0 };
  const rowBytes = rowOf('id', message, limits).message.length;
  trace.getTracer('shop').startActiveSpan('request', () => {
    const isTraced = (change: object): boolean =>
      'traceparent' in outgoingOf(rowOf('id', message, { ...limits, ...change })).attributes;
    assert.deepEqual([{}, { maxMessageBytes: rowBytes }, { maxBytes: 20_009 }].map(isTraced), [
      true,
      false,
      false,
    ]);
  });
});
