import assert from 'node:assert/strict';
import { test } from 'node:test';
import { virtualClock } from '../virtual-clock.ts';
import { pausable } from './pausable.ts';

test('if an overdue timer pauses the clock again, the remaining timers wait for the next resume', async () => {
  const world = virtualClock();
  const clock = pausable(world);
  let fired = 0;
  clock.after(1, clock.pause);
  clock.after(2, () => void (fired += 1));
  clock.pause();
  await world.advance(2);
  clock.resume();
  assert.equal(fired, 0);
  clock.resume();
  assert.equal(fired, 1);
});
