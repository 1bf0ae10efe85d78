import assert from 'node:assert/strict';
import test from 'node:test';
import { backoffMs, shouldGiveUp, type RetryConfig } from './retry.ts';

const RETRY: RetryConfig = {
  maxAttempts: 100,
  maxRetryDurationMs: 0,
  minBackoffMs: 10_000,
  maxBackoffMs: 300_000,
  maxDoublings: 3,
};

const intervals = (retry: RetryConfig, count: number): number[] =>
  Array.from({ length: count }, (_, index) => backoffMs(retry, index + 1) / 1000);

test("backoffMs matches the API reference's example: three doublings, then linear up to the maximum", () => {
  assert.deepEqual(intervals(RETRY, 9), [10, 20, 40, 80, 160, 240, 300, 300, 300]);
});

test('with the default settings, backoffMs doubles from 0.1 s up to one hour', () => {
  const retry = { ...RETRY, minBackoffMs: 100, maxBackoffMs: 3_600_000, maxDoublings: 16 };
  assert.deepEqual(intervals(retry, 5), [0.1, 0.2, 0.4, 0.8, 1.6]);
  assert.equal(backoffMs(retry, 16), 3_276_800);
  assert.equal(backoffMs(retry, 17), 3_600_000);
  assert.equal(backoffMs(retry, 100_000), 3_600_000);
});

test('backoffMs does not overflow with a huge maxDoublings', () => {
  assert.equal(backoffMs({ ...RETRY, maxDoublings: 2 ** 31 - 1 }, 5000), 300_000);
});

test('shouldGiveUp returns true once maxAttempts is reached', () => {
  assert.equal(shouldGiveUp({ ...RETRY, maxAttempts: 3 }, 2, 0), false);
  assert.equal(shouldGiveUp({ ...RETRY, maxAttempts: 3 }, 3, 0), true);
});

test('shouldGiveUp returns true only after both maxAttempts and maxRetryDurationMs are reached', () => {
  const retry = { ...RETRY, maxAttempts: 3, maxRetryDurationMs: 60_000 };
  assert.equal(shouldGiveUp(retry, 5, 59_999), false);
  assert.equal(shouldGiveUp(retry, 2, 60_000), false);
  assert.equal(shouldGiveUp(retry, 3, 60_000), true);
});

test('with unlimited attempts, shouldGiveUp depends only on maxRetryDurationMs', () => {
  const unlimited = { ...RETRY, maxAttempts: -1 };
  assert.equal(shouldGiveUp(unlimited, 1_000_000, 1e12), false);
  assert.equal(shouldGiveUp({ ...unlimited, maxRetryDurationMs: 60_000 }, 1, 59_999), false);
  assert.equal(shouldGiveUp({ ...unlimited, maxRetryDurationMs: 60_000 }, 1, 60_000), true);
});
