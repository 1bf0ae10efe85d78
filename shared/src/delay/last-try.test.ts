import assert from 'node:assert/strict';
import { test } from 'node:test';
import { compose } from '../core/compose.ts';
import { contextFor } from '../core/context.ts';
import { aMessage } from '../fixtures/deliveries.ts';
import { virtualClock } from '../testing/index.ts';
import { endAfterLastTry, trackRun } from './last-try.ts';

test('a message that has only waited under its ordering key gets the spare deliveries', async () => {
  const handler = compose(
    () => Promise.reject(new Error('Down.')),
    [endAfterLastTry(() => true, true), trackRun],
  );
  const context = contextFor(virtualClock(), { consumer: 'audit' });
  async function lastDelivery(id, deliveryAttempt) {
    const { kind } = await handler(aMessage(id, { orderingKey: 'a', deliveryAttempt }), { ...context });
    return kind === 'retry' ? lastDelivery(id, deliveryAttempt + 1) : deliveryAttempt;
  }
  assert.deepEqual([await lastDelivery('poison', 1), await lastDelivery('next', 90)], [90, 98]);
});
