import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import fc from 'fast-check';
import { createCallAdmission, runInTurns, sort, type Steps } from './steps.ts';

test('the interruptible sort gives the same result as toSorted and yields within every 400 comparisons', () => {
  fc.assert(
    fc.property(fc.array(fc.nat(50), { maxLength: 2_000, size: 'max' }), (keys) => {
      const items = keys.map((key, place) => ({ key, place }));
      let comparisons = 0;
      const sorting = sort(items, (a, b) => {
        assert.ok(++comparisons < 400);
        return a.key - b.key;
      });
      let step = sorting.next();
      for (; !step.done; step = sorting.next()) comparisons = 0;
      assert.deepEqual(
        step.value,
        items.toSorted((a, b) => a.key - b.key),
      );
    }),
    { numRuns: 20 },
  );
});

test('runInTurns lets other work run during a long computation', async () => {
  let hasRun = false;
  setImmediate(() => (hasRun = true));
  function* compute(): Steps<boolean> {
    for (let step = 0; step < 100_000_000 && !hasRun; step += 1) yield;
    return hasRun;
  }
  assert.ok(await runInTurns(compute()));
});

test('createCallAdmission starts a burst of calls in order, a limited number per event loop turn', async () => {
  const calls = createCallAdmission(2);
  let begun = '';
  for (const name of 'abcde') void Promise.resolve(calls.enter()).then(() => (begun += name));
  assert.equal(calls.waiting(), 3);
  for (const expected of ['abcd', 'abcde']) {
    await nextTurn();
    assert.equal(begun, expected);
  }
  assert.equal(calls.enter(), undefined);
});
