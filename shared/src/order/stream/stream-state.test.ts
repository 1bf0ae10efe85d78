import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  addRange,
  newStreamState,
  isSkipped,
  MAX_SKIPPED_RANGES,
  mayBeInMergedRange,
  applyPatch,
  type Range,
  skipToFields,
  type StreamState,
} from './stream-state.ts';

test('addRange merges adjacent ranges', () => {
  assert.deepEqual(addRange([{ from: 2, to: 4 }], { from: 5, to: 9 }), [{ from: 2, to: 9 }]);
  assert.deepEqual(addRange([{ from: 2, to: 4 }], { from: 6, to: 6 }), [
    { from: 2, to: 4 },
    { from: 6, to: 6 },
  ]);
});

test('addRange keeps at most MAX_RANGES ranges and never forgets a skipped number', () => {
  let ranges: readonly Range[] = [];
  for (let number = 2; number <= 2 * (MAX_SKIPPED_RANGES + 50); number += 2) {
    ranges = addRange(ranges, { from: number, to: number });
  }
  assert.equal(ranges.length, MAX_SKIPPED_RANGES);
  for (let number = 2; number <= 2 * (MAX_SKIPPED_RANGES + 50); number += 2) {
    assert.ok(
      ranges.some(({ from, to }) => from <= number && number <= to),
      String(number),
    );
  }
});

test('mayBeInMergedRange is true only for a number that ran between two merged ranges', () => {
  let skipped: readonly Range[] = [];
  for (let number = 2; number <= 2 * (MAX_SKIPPED_RANGES + 1); number += 2)
    skipped = addRange(skipped, { from: number, to: number });
  const state = { ...newStreamState(1), skipped };
  const uncertain = [1, 2, 3, 4, 5, 6].filter((number) => mayBeInMergedRange(state, number));
  assert.deepEqual(uncertain, [3]);
  assert.ok(!mayBeInMergedRange({ ...state, skipped: addRange(skipped, { from: 500, to: 502 }) }, 501));
});

test('skipToFields marks sequence numbers as skipped and keeps at most 100 recent content hashes', () => {
  let state: StreamState = { ...newStreamState(1), last: 3, recentHashes: ['a', 'b', 'c'] };
  state = applyPatch(state, skipToFields(state, 100_003), 0);
  assert.deepEqual(
    [state.last, state.recentHashes.length, state.skipped],
    [100_003, 100, [{ from: 4, to: 100_003 }]],
  );
  assert.deepEqual(
    [isSkipped(state, 3), isSkipped(state, 4), isSkipped(state, 100_004)],
    [false, true, false],
  );
});
