import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Attention } from 'pubsub-guarantees/internal/attention';
import { type MenuCounts, menuCounts } from './menu-counts.ts';

const shown = (counts: MenuCounts): Promise<Attention> => counts.refresh().then(counts.latest);

test('concurrent and later page loads share one read of the menu counts until the cache expires', async () => {
  let reads = 0;
  const counts = menuCounts(async () => ({ deadLetters: String(++reads) }), Infinity);
  await Promise.all([shown(counts), shown(counts)]);
  assert.deepEqual(await shown(counts), { deadLetters: '1' });
  counts.expire();
  assert.deepEqual(await shown(counts), { deadLetters: '2' });
});

test('menu counts keep their cached values while a read hangs, and are cleared if the read fails', async () => {
  const hanging = Promise.withResolvers<Attention>();
  let reads = 0;
  const counts = menuCounts(async () => (++reads === 1 ? { runs: '4' } : hanging.promise), 0);
  for (let page = 0; page < 3; page += 1) assert.deepEqual(await shown(counts), { runs: '4' });
  assert.equal(reads, 2);
  hanging.reject(new Error('unavailable'));
  await new Promise(setImmediate);
  assert.deepEqual(await shown(counts), {});
});
