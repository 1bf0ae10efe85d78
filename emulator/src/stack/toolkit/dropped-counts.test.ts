import assert from 'node:assert/strict';
import { test } from 'node:test';
import { until } from '../../until.ts';
import { createDroppedCounts } from './dropped-counts.ts';
import { laterFixture } from './later-fixture.ts';
import { startToolkit } from './toolkit.ts';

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

test("Desk counts a duplicate in the last hour of the stack's clock", async (t) => {
  const lines: string[] = [];
  const stack = await startToolkit({ swept: [], log: (text) => lines.push(text) });
  t.after(async () => stack.close());
  const { publish } = laterFixture(() => stack);
  const readOverview = async () => (await fetch(`${stack.addresses.control}/desk/api/v1/overview`)).text();
  const twoHoursMs = 2 * 3_600_000;

  await stack.clock.advance(twoHoursMs);
  for (let copy = 0; copy < 2; copy += 1) await publish('dedup-in', { attributes: { dedupId: 'payment-1' } });
  await until(() => lines.some((text) => text.includes('"reason":"duplicate"')), 'the duplicate is logged');
  assert.match(await readOverview(), /"droppedDuplicates":1,/);

  await stack.clock.advance(twoHoursMs);
  assert.doesNotMatch(await readOverview(), /droppedDuplicates/);
});
