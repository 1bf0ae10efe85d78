import assert from 'node:assert/strict';
import { test } from 'node:test';
import { virtualClock } from '../testing/index.ts';
import { coalesceWakeUps } from './wake.ts';

function recordedWakes() {
  const clock = virtualClock();
  const sent: [string, number][] = [];
  const wake = coalesceWakeUps(clock, 100, async (role) => void sent.push([role, clock.monotonic()]));
  return { clock, sent, wake };
}

test('coalesceWakeUps reduces a burst of wake-ups to one immediate and one delayed call', async () => {
  const { clock, sent, wake } = recordedWakes();
  await wake('a');
  const last = Array.from({ length: 50 }, () => wake('a'));
  await clock.advance(99);
  assert.deepEqual(sent, [['a', 0]]);
  await clock.advance(1);
  await Promise.all(last);
  assert.deepEqual(sent.at(-1), ['a', 100]);
  assert.equal(sent.length, 2);
});

test('coalesceWakeUps does not delay a wake-up because of a burst for another job role', async () => {
  const { clock, sent, wake } = recordedWakes();
  await wake('a');
  void wake('a');
  await wake('b');
  await clock.advance(99);
  assert.deepEqual(sent, [
    ['a', 0],
    ['b', 0],
  ]);
});

test('coalesceWakeUps limits continuous wake-ups to one call per interval', async () => {
  const { clock, sent, wake } = recordedWakes();
  for (let round = 0; round < 1_000; round += 1) {
    void wake('a');
    await clock.advance(1);
  }
  await clock.advance(100);
  assert.ok(sent.length <= 11, `${sent.length} calls in 1.1 s`);
});

test('coalesceWakeUps ignores a failed wake-up and still sends the next wake-up', async () => {
  const clock = virtualClock();
  let calls = 0;
  const wake = coalesceWakeUps(clock, 100, async () => {
    calls += 1;
    throw new Error('away');
  });
  await wake('a');
  const next = wake('a');
  await clock.advance(100);
  await next;
  assert.equal(calls, 2);
});
