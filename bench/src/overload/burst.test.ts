import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runBurst } from './burst.ts';
import { MAX_DRAIN_SECONDS, MIN_GOODPUT } from './busy-streams.ts';

for (const [name, callsPerSecond, minGoodput] of [
  ['dedup', 125, 90],
  ['fifo', 125, 90],
  ['delay', 60, 80],
  ['pipeline', 60, 90],
] as const) {
  test(`${name}: goodput is ${minGoodput}% after a burst on a store that queues at ${callsPerSecond} calls a second`, async () => {
    const { goodput, faults } = await runBurst(name, { callsPerSecond, whenBusy: 'queues' });
    assert.ok(goodput() >= minGoodput && goodput() <= 100, `The goodput is ${goodput()}%.`);
    assert.deepEqual(faults, { left: 0, unacked: 0, repeats: 0, deadLetters: 0 });
  });
}

test('busy streams: goodput is 60% after a burst, and the backlog drains within five minutes', async () => {
  const limit = { callsPerSecond: 60, whenBusy: 'queues' } as const;
  const { goodput, drainSeconds, faults } = await runBurst('busy streams', limit);
  assert.ok(goodput() >= MIN_GOODPUT, `The goodput is ${goodput()}%.`);
  assert.ok(drainSeconds <= MAX_DRAIN_SECONDS, `The backlog drained after ${drainSeconds} virtual seconds.`);
  assert.deepEqual(faults, { left: 0, unacked: 0, repeats: 0, deadLetters: 0 });
});
