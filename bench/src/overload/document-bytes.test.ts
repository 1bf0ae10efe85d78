import assert from 'node:assert/strict';
import { test } from 'node:test';
import { newStream, patchOf } from '../../../shared/src/fixtures/stream-samples.ts';
import { encodeInline } from '../../../shared/src/order/firestore/inline-field.ts';
import { memoryStreams } from '../../../shared/src/order/memory.ts';
import { newStreamState } from '../../../shared/src/order/stream/stream-state.ts';
import { BYTES_PER_CALL, chargeForBytes } from './document-bytes.ts';
import { orderEvent } from './order-events.ts';

test("a message's own document is charged when it is written, read and deleted", async () => {
  const charges: number[] = [];
  const store = chargeForBytes(memoryStreams(), (calls) => charges.push(calls));
  const [ref, state] = [newStream(), newStreamState(1)];
  const held = { number: 2, hash: '', source: '', message: new Uint8Array(100 * BYTES_PER_CALL.write) };

  await store.commit(ref, { version: undefined, state }, { patch: patchOf({ held: 1 }), create: [held] });
  await store.held(ref, 0, 10);
  await store.transact(ref, async (transaction) =>
    transaction.commit(state, { patch: patchOf({ held: 0 }), remove: [2] }),
  );

  assert.deepEqual(charges.filter(Boolean), [100, 25, 100]);
});

test("each read and write of a stream's document is charged for its encoded inline messages", async () => {
  const charges: number[] = [];
  const store = chargeForBytes(memoryStreams(), (calls) => charges.push(calls));
  const [ref, state] = [newStream(), newStreamState(1)];
  const inline = [{ number: 2, hash: '', source: '', message: Buffer.from(orderEvent(0, 1_000)) }];
  const bytes = encodeInline(inline).length;

  await store.commit(ref, { version: undefined, state }, { patch: patchOf({ held: 1, inline }) });
  const { version } = await store.read(ref);
  await store.commit(ref, { version, state }, { patch: patchOf({ attempts: 1 }) });

  assert.deepEqual(charges, [bytes / 6_400, bytes / 25_600, bytes / 6_400]);
  assert.ok(bytes > 400, `A modeled message must not compress to ${bytes} bytes.`);
});
