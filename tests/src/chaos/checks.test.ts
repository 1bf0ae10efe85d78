import assert from 'node:assert/strict';
import { test } from 'node:test';
import { attributeFaults, isExpectedDeath, type ProcessFault } from './checks.ts';

const runs = [
  { pid: 1, fromMs: 0, untilMs: 10 },
  { pid: 2, fromMs: 20, untilMs: 30 },
  { pid: 2, fromMs: 40, untilMs: 50 },
];
const stop = (pid: number, fromMs: number, untilMs: number) => ({ kind: 'stop', pid, fromMs, untilMs });
const isExpected = (faults: readonly ProcessFault[], lapsed = runs): boolean =>
  isExpectedDeath({ id: '1', reason: 'CRASHED', lapses: attributeFaults(lapsed, faults) });

test('the chaos check accepts a dead job only if a separate process fault hit each of its three runs', () => {
  const two = [stop(1, 1, 2), stop(2, 21, 22)];
  assert.equal(isExpected([...two, stop(2, 41, 42)]), true);
  assert.equal(isExpected([...two, stop(3, 41, 42)]), false, 'another process');
  assert.equal(isExpected([...two, stop(2, 31, 39)]), false, 'before the run');
  assert.equal(isExpected([...two, stop(2, 51, 52)]), false, 'after the run');
  assert.equal(isExpected([stop(1, 1, 2), stop(2, 21, 42)]), false, 'one fault counted twice');
  assert.equal(isExpected(two, runs.slice(0, 2)), false, 'dead after two crashes');
});
