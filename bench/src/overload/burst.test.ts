import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runBurst } from './burst.ts';

for (const name of ['dedup', 'pipeline'] as const) {
  test(`${name} keeps 90% goodput after a burst on a store that queues at 250 calls a second`, async () => {
    const { goodput, faults } = await runBurst(name, { callsPerSecond: 250, whenBusy: 'queues' });
    assert.ok(goodput() >= 90 && goodput() <= 100, `The goodput is ${goodput()}%.`);
    assert.deepEqual(faults, { left: 0, unacked: 0, repeats: 0, deadLetters: 0 });
  });
}
