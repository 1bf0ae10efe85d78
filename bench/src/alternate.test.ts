import assert from 'node:assert/strict';
import { test } from 'node:test';
import { alternate } from './alternate.ts';

test('equal programs have a ratio of 1 even if the first of each round is slower', async () => {
  let calls = 0;
  const measure = async () => ({ ms: calls++ % 2 === 0 ? 105 : 100 });
  const { ratio } = await alternate(3, measure, measure);
  assert.equal(ratio.ms, 1);
  assert.equal(calls, 2 * (1 + 4));
});
