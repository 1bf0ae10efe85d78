/** Repeats whose attributes differ, as they do if a tracing agent adds its own to every publish. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { bench, kindOf, LEASE_MS, type Sent } from './bench.ts';

const traced = (span: string, dedupId?: string): Sent => ({
  attributes: { 'x-datadog-parent-id': span, ...(dedupId !== undefined && { dedupId }) },
});
const GENERATED_ID = 'projects/p/subscriptions/s/17';

for (const [state, number] of [
  ['stale', 1],
  ['held', 2],
] as const) {
  test(`a copy of a ${state} message is a repeat only if the publisher's dedupId and the data match`, async () => {
    const outcomeOf = async (first: Sent, second: Sent): Promise<string> => {
      const { worker } = bench();
      await worker().deliver(number, first);
      return kindOf(await worker().deliver(number, second));
    };
    assert.equal(await outcomeOf(traced('a', 'id'), traced('b', 'id')), `ack ${state}`);
    for (const [first, second] of [
      [traced('a', 'id'), { ...traced('b', 'id'), content: 'other' }],
      [traced('a', 'id'), traced('b', 'other')],
      [traced('a'), traced('b')],
      [traced('a', GENERATED_ID), traced('b', GENERATED_ID)],
    ] as const)
      assert.equal(await outcomeOf(first, second), 'deadLetter SEQUENCE_CONFLICT');
  });
}

test('a repeat replaces a message whose process crashed, and the original is then a repeat too', async () => {
  const { clock, runs, worker } = bench();
  void worker({ faults: { 'commit 1': { kind: 'crash', when: 'after' } } }).deliver(1, traced('a', 'id'));
  await clock.advance(LEASE_MS + 1);
  assert.equal(kindOf(await worker().deliver(1, traced('b', 'id'))), 'ack held');
  await worker().sweep();
  assert.equal(kindOf(await worker().deliver(1, traced('a', 'id'))), 'ack stale');
  assert.deepEqual(runs, ['1:a']);
});

test('a stream recognizes the repeats of its last 100 numbers with a bounded list', async () => {
  const { state, worker } = bench();
  const { deliver } = worker();
  for (let number = 200; number > 0; number -= 1) await deliver(number, traced('a', `id-${number}`));
  assert.equal(kindOf(await deliver(101, traced('b', 'id-101'))), 'ack stale');
  assert.equal(kindOf(await deliver(102, traced('b', 'id-101'))), 'deadLetter SEQUENCE_CONFLICT');
  assert.equal(state().identities?.length, 150);
});
