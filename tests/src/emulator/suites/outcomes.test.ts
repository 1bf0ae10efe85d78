import assert from 'node:assert/strict';
import { test } from 'node:test';
import { outcomesIn } from './outcomes.ts';

const read = (...lines: string[]) => Object.fromEntries(outcomesIn(lines.join('\n')));

test('outcomesIn reports Go subtests, a failed parent test and an unfinished test', () => {
  assert.deepEqual(
    read('=== RUN   A', '=== RUN   A/b', '--- PASS: A (0s)', '    --- PASS: A/b (0s)', '=== RUN   C'),
    { 'A/b': 'passed', C: 'failed' },
  );
  assert.deepEqual(read('=== RUN   A', '--- FAIL: A (0s)', '    --- PASS: A/b (0s)'), {
    A: 'failed',
    'A/b': 'passed',
  });
});

test('outcomesIn reports a pytest test as failed if its teardown fails', () => {
  assert.deepEqual(read('t.py::a[x y] PASSED [1%]', 't.py::a[x y] ERROR [1%]'), { 'a[x y]': 'failed' });
});

test("outcomesIn gives a Go test the result of its subtest if the subtest's name is a random UUID", () => {
  assert.deepEqual(read('--- PASS: A (0s)', `    --- SKIP: A/${crypto.randomUUID()} (0s)`), { A: 'skipped' });
});

test('outcomesIn parses TAP output', () => {
  assert.deepEqual(read('ok 1 a', 'not ok 2 - b', 'ok 3 c # SKIP -'), {
    a: 'passed',
    b: 'failed',
    c: 'skipped',
  });
});
