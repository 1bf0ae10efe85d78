import assert from 'node:assert/strict';
import { getEventListeners } from 'node:events';
import { test } from 'node:test';
import { onAbort } from './on-abort.ts';

test('onAbort shares one listener per signal and calls only callbacks that were not cancelled', () => {
  const controller = new AbortController();
  const called: number[] = [];
  onAbort(controller.signal, () => called.push(0))();
  assert.equal(getEventListeners(controller.signal, 'abort').length, 0);
  const cancels = [1, 2, 3].map((each) => onAbort(controller.signal, () => called.push(each)));
  assert.equal(getEventListeners(controller.signal, 'abort').length, 1);
  cancels[1]!();
  controller.abort();
  assert.deepEqual(called, [1, 3]);
});
