import assert from 'node:assert/strict';
import { test } from 'node:test';
import { driver } from '../fixtures/saga-driver.ts';
import { defineSaga } from './definition.ts';
import type { Instance } from './instance.ts';
import { stepNote, viewOf } from './view.ts';

const step = { topic: 'steps', do: () => ({}) };
const order = defineSaga('order', { version: 1 })
  .compensable('credit', { ...step, undo: () => ({}) })
  .pivot('charge', step)
  .retriable('ship', step);

function declined(): Instance {
  const play = driver(order);
  play.start();
  play.reply('credit', 'done');
  play.reply('charge', 'refused');
  play.reply('credit', 'undone', 'undo');
  return play.instance();
}

function assertShown(instance: Instance): void {
  const view = viewOf(instance);
  assert.equal(view.state, 'compensated');
  assert.deepEqual(
    view.steps.map((one) => [one.status, stepNote(view, one)]),
    [
      ['undone', undefined],
      ['refused', 'rejected'],
      ['idle', 'not started'],
    ],
  );
}

test('the view of a compensated saga shows which steps were undone, rejected and not started', () => {
  assertShown(declined());
});

test('the view shows rejected and unstarted steps even if an older release stored them as undone', () => {
  const undone = (attempt: number) => ({ status: 'undone', attempt }) as const;
  assertShown({ ...declined(), steps: { credit: undone(1), charge: undone(1), ship: undone(0) } });
});
