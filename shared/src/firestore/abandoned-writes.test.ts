import assert from 'node:assert/strict';
import { test } from 'node:test';
import { virtualClock } from '../testing/virtual-clock.ts';
import { boundedCalls } from './calls.ts';

async function afterAbandonedWrite() {
  const clock = virtualClock();
  const calls = boundedCalls({ clock });
  const write = (bytes, reply) =>
    calls.call('write', (admitWrite) => (admitWrite({ client: calls, bytes }), reply));
  const lateReply = Promise.withResolvers();
  await assert.rejects(clock.until(write(16_000_000, lateReply.promise)), { message: /did not respond/ });
  const isSent = () => write(50_000, Promise.resolve(true)).catch(() => false);
  return { clock, lateReply, isSent };
}

test('a write that never ends counts for ten minutes', async () => {
  const { clock, isSent } = await afterAbandonedWrite();
  await clock.advance(599_000);
  assert.equal(await isSent(), false);
  await clock.advance(1_000);
  assert.equal(await isSent(), true);
});

test('a write stops counting when it succeeds late', async () => {
  const { clock, lateReply, isSent } = await afterAbandonedWrite();
  assert.equal(await isSent(), false);
  lateReply.resolve();
  await clock.advance(1);
  assert.equal(await isSent(), true);
});
