import assert from 'node:assert/strict';
import { test } from 'node:test';
import { newStream, patchOf } from '../../../shared/src/fixtures/stream-samples.ts';
import { memoryStreams } from '../../../shared/src/order/memory.ts';
import { newStreamState } from '../../../shared/src/order/stream/stream-state.ts';
import { chargeForBytes } from './document-bytes.ts';

test("a message's own document is charged when it is written, read and deleted", async () => {
  const charges: number[] = [];
  const store = chargeForBytes(memoryStreams(), (calls) => charges.push(calls));
  const [ref, state] = [newStream(), newStreamState(1)];
  const held = { number: 2, hash: '', source: '', message: new Uint8Array(100 * 1_024) };

  await store.commit(ref, { version: undefined, state }, { patch: patchOf({ held: 1 }), create: [held] });
  await store.held(ref, 0, 10);
  await store.transact(ref, async (transaction) =>
    transaction.commit(state, { patch: patchOf({ held: 0 }), remove: [2] }),
  );

  assert.deepEqual(charges.filter(Boolean), [100, 25, 100]);
});

test("each read and write of a stream's document is charged for its inline messages", async () => {
  const charges: number[] = [];
  const store = chargeForBytes(memoryStreams(), (calls) => charges.push(calls));
  const [ref, state] = [newStream(), newStreamState(1)];
  const inline = [{ number: 2, hash: '', source: '', message: new Uint8Array(8 * 1_024) }];

  await store.commit(ref, { version: undefined, state }, { patch: patchOf({ held: 1, inline }) });
  const { version } = await store.read(ref);
  await store.commit(ref, { version, state }, { patch: patchOf({ attempts: 1 }) });

  assert.deepEqual(charges, [8, 2, 8]);
});
