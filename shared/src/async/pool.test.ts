import assert from 'node:assert/strict';
import { test } from 'node:test';
import { sleep } from '../core/clock.ts';
import { virtualClock } from '../testing/index.ts';
import { forEachWithConcurrency } from './pool.ts';

test('forEachAtMost starts items in order and respects the concurrency limit', async () => {
  const clock = virtualClock();
  let [active, most] = [0, 0];
  const begun: number[] = [];
  const all = forEachWithConcurrency(3, [0, 1, 2, 3, 4, 5, 6], async (item, index) => {
    begun.push(item);
    assert.equal(item, index);
    active += 1;
    most = Math.max(most, active);
    await sleep(clock, item === 0 ? 100 : 10);
    active -= 1;
  });
  await clock.until(all);
  assert.deepEqual([begun, most], [[0, 1, 2, 3, 4, 5, 6], 3]);
});

test('after a failure, forEachAtMost starts no more items and waits for the running items', async () => {
  const clock = virtualClock();
  const begun: number[] = [];
  let settled = 0;
  const failing = forEachWithConcurrency(2, [0, 1, 2, 3], async (item) => {
    begun.push(item);
    await sleep(clock, item === 0 ? 10 : 50);
    settled += 1;
    if (item === 0) throw new Error('the first');
  });
  await assert.rejects(clock.until(failing), /the first/);
  assert.deepEqual([begun, settled], [[0, 1], 2]);
});

test('forEachAtMost rejects if the iterator throws', async () => {
  async function* items(): AsyncGenerator<number> {
    yield 1;
    throw new Error('no page');
  }
  const done: number[] = [];
  await assert.rejects(
    forEachWithConcurrency(4, items(), async (item) => done.push(item)),
    /no page/,
  );
  assert.deepEqual(done, [1]);
});

test('forEachAtMost stops without an error when its stop condition becomes true', async () => {
  const done: number[] = [];
  await forEachWithConcurrency(
    1,
    [1, 2, 3],
    async (item) => done.push(item),
    () => done.length === 2,
  );
  assert.deepEqual(done, [1, 2]);
  await forEachWithConcurrency(8, [], () => assert.fail('there is nothing'));
});
