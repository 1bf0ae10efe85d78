import assert from 'node:assert/strict';
import { test } from 'node:test';
import { wakeConcurrency } from './wake-queue.ts';

test('the wake queue runs 40 tasks per instance of the smallest program that it wakes, from 100 to 5,000', () => {
  for (const [services, functions, expected] of [
    [[10], [], 400],
    [[2], [], 100],
    [[126], [], 5_000],
    [[50, 30], [20], 800],
    [[10], [3], 120],
    [[], [20], 100],
  ] as const)
    assert.equal(wakeConcurrency(services, functions), expected);
});
