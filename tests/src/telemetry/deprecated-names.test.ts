import assert from 'node:assert/strict';
import { test } from 'node:test';
import { count, gauge } from '#shared/telemetry/instruments.ts';
import { registerSdk } from './sdk.ts';

const attributes = { 'pubsub_guarantees.consumer': 'consumer' };

const RENAMED = [
  ['foreign_records', 'unrecognised_records', () => count('unrecognisedRecords', attributes, 2), 4],
  ['retries.put_off', 'retries.rescheduled', () => count('rescheduled', attributes, 2), 4],
  ['head_failures', 'next_message.failures', () => count('nextFailures', attributes, 2), 4],
  ['streams.halted', 'streams.blocked', () => gauge('blockedStreams', 2, attributes), 2],
  ['outbox.streams.halted', 'outbox.streams.blocked', () => gauge('blockedOutboxStreams', 2, attributes), 2],
] as const;

for (const [deprecated, current, measure, value] of RENAMED) {
  test(`the metric ${current} is also recorded under its deprecated name ${deprecated}`, async (t) => {
    const sdk = registerSdk();
    t.after(() => sdk.close());
    measure();
    measure();
    for (const name of [current, deprecated]) {
      const points = await sdk.points(`pubsub_guarantees.${name}`);
      assert.deepEqual(
        points.map((point) => [point.attributes, point.value]),
        [[attributes, value]],
      );
    }
  });
}
