import assert from 'node:assert/strict';
import { test } from 'node:test';
import { startOrderedDedup, textsOf } from './ordering-keys.ts';

test("a dedup function with orderingKeys drops copies and keeps a key's order if some pushes are slow", async (t) => {
  const { stack, publish, receive } = await startOrderedDedup(t);
  const action = { type: 'delay', ms: 100 };
  stack.faults.set({ seed: 1, rules: [{ service: 'pubsub', method: 'push', share: 0.4, action }] });
  await publish('account', [1, 2, 2, 3, 4, 1, 5, 6, 7, 8]);
  assert.deepEqual(await receive(8), textsOf('account', [1, 2, 3, 4, 5, 6, 7, 8]));
  assert.notDeepEqual(stack.faults.fired(), [0]);
});
