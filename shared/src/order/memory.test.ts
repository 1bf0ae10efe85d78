import assert from 'node:assert/strict';
import { test } from 'node:test';
import { systemClock } from '../core/clock.ts';
import { streamStoreContract } from '../contracts/order/store.ts';
import { deliveryContract } from '../contracts/order/delivery.ts';
import { holdUnchecked, made, withoutOptionalFeatures } from '../fixtures/stream-samples.ts';
import { memoryStreams } from './memory.ts';

const close = async (): Promise<void> => undefined;

for (const contract of [streamStoreContract, deliveryContract]) {
  contract('memory', async () => ({ store: memoryStreams({ clock: systemClock() }), close }));
}

streamStoreContract('a store without the optional features', async () => ({
  store: withoutOptionalFeatures(memoryStreams()),
  close,
}));

test('a memory transaction that conflicts on every attempt rejects with STORE_UNAVAILABLE', async () => {
  const store = memoryStreams();
  const ref = await made(store);
  const conflict = () => holdUnchecked(store, ref, []);
  await assert.rejects(store.transact(ref, conflict), { code: 'STORE_UNAVAILABLE' });
});
