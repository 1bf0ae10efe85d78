import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ack } from '#shared/core/outcome.ts';
import { aContext, aMessage } from '#shared/fixtures/deliveries.ts';
import { select } from '#shared/policies/select.ts';
import { virtualClock } from '#shared/testing/index.ts';
import { liveMemory } from '../support/garbage.ts';

test('deliveries that wait keep neither the parsed body nor its text', async () => {
  const points = JSON.stringify(Array.from({ length: 30_000 }, () => [100, 100]));
  const text = `{"id":18446744073709551615,"points":${points}}`;
  const messages = Array.from({ length: 20 }, (_, index) => aMessage(String(index), { text }));
  const { promise: released, resolve: release } = Promise.withResolvers<void>();
  const ids: unknown[] = [];
  const handler = select({ dedupId: 'body:/id' })(async ({ attributes }) => {
    await released;
    ids.push(attributes['dedupId']);
    return ack();
  });
  const before = await liveMemory();
  const deliveries = messages.map((message) => handler(message, aContext(virtualClock())));
  const grownBytes = (await liveMemory()).heapUsed - before.heapUsed;
  release();
  await Promise.all(deliveries);
  assert.deepEqual(new Set(ids), new Set(['18446744073709551615']));
  assert.ok(grownBytes < (messages.length * text.length) / 2, `the heap grew by ${grownBytes} bytes`);
});
