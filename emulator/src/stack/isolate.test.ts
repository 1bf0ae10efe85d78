import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isPortListening } from './child.ts';
import { startToolkit } from './toolkit/toolkit.ts';

test('with isolate, killing one function leaves the other functions running', async (t) => {
  const toolkit = await startToolkit({ isolate: true });
  t.after(() => toolkit.close());
  const { dedup, fifo } = toolkit.addresses.functions;
  await toolkit.functions.kill('dedup');
  assert.equal(await isPortListening(Number(new URL(dedup).port)), false);
  assert.equal((await fetch(`${fifo}/sweep`, { method: 'POST' })).status, 200);
});
