import assert from 'node:assert/strict';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { runBrokenDemo } from './fixture.ts';

test('the demo fails if dedup forwards duplicates, although its subscribers deduplicate', async (t) => {
  const folder = await mkdtemp(join(tmpdir(), 'demo-fault-'));
  t.after(() => rm(folder, { recursive: true }));
  const file = join(folder, 'one.ndjson');
  await writeFile(file, JSON.stringify({ topic: 'dedup-in', data: 'x' }));

  const report = await runBrokenDemo({ dedup: ['leaksEveryDuplicate'] }, '--file', file);
  assert.match(report, /duplicate: dedup forwarded a dedupId/);
  assert.match(report, /duplicate: dedup forwarded a message ID/);
  assert.doesNotMatch(report, /: (?:delay|fifo|pipeline)/);
});
