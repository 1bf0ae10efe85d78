/** The benchmark on a small scale: each list has more rows than its first page may read. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { deskPages } from './pages.ts';

test('the first page of each list of the desk takes at most 120 reads, and that of the groups 300', async () => {
  const figures = (await deskPages(() => undefined, 0.0035)) as Record<string, { reads: number }>;
  const lists = Object.entries(figures).filter(([page]) => page.includes('/'));
  assert.ok(lists.length > 0);
  for (const [page, { reads }] of lists)
    assert.ok(reads > 0 && reads <= (page.endsWith('groups') ? 300 : 120), `${page}: ${reads} reads`);
});
