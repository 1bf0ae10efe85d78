import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Effect } from '../effects.ts';
import { type Ended, holds, judge } from './check-effects.ts';

const end = (id: string, state: Ended['state'], more: Partial<Ended> = {}): Ended => ({
  id,
  kind: 'ordinary',
  state,
  isParked: false,
  wasInDoubt: false,
  ...more,
});
const did = (order: string, ...what: string[]): readonly Effect[] =>
  what.map((text) => {
    const [step = '', action] = text.split(' ');
    return { order, step, what: action === 'undo' ? 'undo' : 'do' };
  });
const ALL = ['payment', 'courier', 'kitchen', 'collect', 'notify'];

const judged = (ends: readonly Ended[], ...effects: (readonly Effect[])[]) =>
  judge(ends, { effects: effects.flat() });

test("the saga demo's check passes if completed sagas ran every step and compensated sagas undid theirs", () => {
  const report = judged(
    [end('a', 'completed'), end('b', 'compensated'), end('c', 'compensated')],
    did('a', ...ALL),
    did('b', 'payment', 'payment undo'),
  );
  assert.deepEqual(report, {
    sagas: 3,
    completed: 1,
    compensated: 2,
    parked: 0,
    effectsTwice: 0,
    halfDone: 0,
  });
  assert.ok(holds(report));
});

test("the saga demo's check fails and increments effectsTwice if a step or compensation ran twice", () => {
  const completed = judged([end('a', 'completed')], did('a', ...ALL, 'collect'));
  assert.deepEqual([completed.effectsTwice, holds(completed)], [1, false]);
  const undone = ['payment', 'payment undo', 'payment undo'];
  assert.equal(judged([end('b', 'compensated')], did('b', ...undone)).effectsTwice, 1);
});

test("the saga demo's check counts a saga with a missing or uncompensated step as half done", () => {
  const wrong: readonly (readonly [Ended['state'], readonly string[]])[] = [
    ['completed', ALL.slice(1)],
    ['completed', ALL.slice(0, 4)],
    ['completed', []],
    ['completed', [...ALL, 'payment undo']],
    ['compensated', ['payment']],
    ['compensated', ['payment undo']],
    ['compensated', ['kitchen']],
    ['compensated', ['payment', 'payment undo', 'notify']],
  ];
  for (const [state, effects] of wrong) {
    const report = judged([end('a', state)], did('a', ...effects));
    assert.deepEqual([report.halfDone, holds(report)], [1, false], `${state}: ${effects.join()}`);
  }
});

test("the saga demo's check fails if a saga is unfinished or parked, or if there are no sagas", () => {
  assert.equal(holds(judged([end('a', 'running')])), false);
  assert.equal(holds(judged([end('a', 'compensating', { isParked: true })])), false);
  assert.equal(holds(judged([])), false);
  assert.throws(() => judged([end('a', 'completed')], did('b', 'payment')), /never placed: b/);
});
