/**
 * Runs the benchmark with a small database. Each list still has more rows than the read limit for its first page, so
 * reading a whole list fails the test.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { deskPages } from './pages.ts';

test('the first page of each Desk list costs at most 120 reads, or 300 for the group list', async () => {
  const figures = (await deskPages(() => undefined, 0.0035)) as Record<string, { reads: number }>;
  const lists = Object.entries(figures).filter(([page]) => page.includes('/'));
  assert.ok(lists.length > 0);
  for (const [page, { reads }] of lists)
    assert.ok(reads > 0 && reads <= (page.endsWith('groups') ? 300 : 120), `${page}: ${reads} reads`);
});
