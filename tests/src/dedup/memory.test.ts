import assert from 'node:assert/strict';
import { test } from 'node:test';
import { sleep } from '#shared/core/clock.ts';
import { virtualClock } from '#shared/testing/index.ts';
import { claimed, claimStoreContract, request } from '#shared/contracts/dedup/store.ts';
import { type ClaimDocuments, documentClaims } from '#shared/dedup/document-claims.ts';
import { faultyDocuments } from './fixture.ts';
import { memoryClaims, memoryDocuments } from '#shared/dedup/memory.ts';

claimStoreContract('memory', async () => {
  const clock = virtualClock();
  return { store: memoryClaims({ clock }), pass: (ms) => clock.advance(ms), close: async () => {} };
});

test('the timeout applies to a whole claim operation, not to each of its slow calls', async () => {
  const clock = virtualClock();
  const slow = faultyDocuments(memoryDocuments({ clock }), clock, () => ({
    kind: 'none',
    beforeMs: 2_000,
  }));
  const refusing = { ...slow, create: () => sleep(clock, 2_000).then(() => ({ kind: 'refused' }) as const) };
  const claim = documentClaims(refusing, clock, 5_000).claim(request());
  await assert.rejects(clock.until(claim), { code: 'STORE_UNAVAILABLE' });
  assert.equal(clock.monotonic(), 5_000);
});

test('the memory store deletes expired records and keeps unexpired records', async () => {
  const clock = virtualClock();
  const documents = memoryDocuments({ clock });
  const store = documentClaims(documents, clock, 5_000);
  const kept = request({ retentionMs: 600_000 });
  await store.complete((await claimed(store, kept)).held);
  for (let round = 0; round < 4; round += 1) {
    for (let i = 0; i < 1_024; i += 1) {
      await store.complete((await claimed(store, request({ retentionMs: 60_000 }))).held);
    }
    await clock.advance(60_000);
  }
  assert.ok(documents.size() <= 2_048, `${documents.size()} records are kept`);
  const again = await store.claim(request({ key: kept.key, retentionMs: 600_000 }));
  assert.equal(again.kind, 'duplicate');
});

test("the memory store's cleanup keeps a claim until its lease ends, even if the retention is shorter", async () => {
  const clock = virtualClock();
  const store = memoryClaims({ clock });
  const running = request({ leaseMs: 60_000, retentionMs: 1_000 });
  await claimed(store, running);
  await clock.advance(59_999);
  for (let i = 0; i < 1_024; i += 1) await claimed(store, request());
  assert.equal((await store.claim(request({ key: running.key }))).kind, 'inProgress');
});

test('a completion or release fails if each of its writes conflicts', async () => {
  const clock = virtualClock();
  const conflicting: ClaimDocuments = {
    ...memoryDocuments({ clock }),
    update: async () => ({ kind: 'refused' }),
    remove: async () => 'refused',
  };
  const store = documentClaims(conflicting, clock, 5_000);
  const { held } = await claimed(store, request());
  await assert.rejects(store.complete(held), { code: 'STORE_UNAVAILABLE' });
  await assert.rejects(store.release(held), { code: 'STORE_UNAVAILABLE' });
});
