import assert from 'node:assert/strict';
import { test } from 'node:test';
import { rejectRecurringSchedules } from './recurring.ts';

test('scheduleCron is rejected only on a topic whose function reads it', () => {
  const check = (topic: string) => () =>
    rejectRecurringSchedules([{ line: 3, topic, attributes: { scheduleCron: '@daily' } }]);
  for (const topic of ['delay-in', 'pipeline-in']) assert.throws(check(topic), /scheduleCron .* line 3/);
  for (const topic of ['dedup-in', 'fifo-in']) assert.doesNotThrow(check(topic));
});
