import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createDroppedCounts } from './dropped-counts.ts';

const line = (name: string, severity: string, message: string, fields: object): string =>
  `[${name}] ${JSON.stringify({ severity, message, messageId: '1', ...fields })}`;

test('the local stack counts dropped messages by function, reason and minute, at either log level', () => {
  let nowMs = 61_000;
  const counts = createDroppedCounts(() => nowMs);
  counts.add(line('pay', 'DEBUG', 'done', { reason: 'duplicate' }));
  counts.add(line('pay', 'INFO', 'done', { reason: 'duplicate' }));
  counts.add(line('fifo', 'INFO', 'done', { reason: 'stale' }));
  nowMs += 60_000;
  counts.add(line('pay', 'INFO', 'released', { reason: 'duplicate' }));
  assert.deepEqual(
    counts.series().map(({ service, reason, points }) => `${service} ${reason} ${points.join(' ')}`),
    ['/services/pay duplicate 60000,2 120000,1', '/services/fifo stale 60000,1'],
  );
});

test('the local stack does not count other lines as dropped messages', () => {
  const counts = createDroppedCounts(() => 0);
  counts.add(line('pay', 'DEBUG', 'done', { reason: 'handled', dedupId: '"reason":"duplicate"' }));
  counts.add(line('pay', 'INFO', 'stale', { reason: 'stale' }));
  assert.deepEqual(counts.series(), []);
});
