import assert from 'node:assert/strict';
import { test } from 'node:test';
import { estimateMinutes, ApplyProgressReporter } from './terraform-progress.ts';

const creation = (type: string, name: string) => ({
  address: `${type}.${name}`,
  type,
  change: { actions: ['create'], before: null, after: { name } },
});

const event = (type: string, addr: string, seconds: number) =>
  JSON.stringify({
    type,
    '@timestamp': new Date(seconds * 1000),
    hook: { resource: { addr }, action: 'create' },
  });

test('Progress prints a line for a created topic, and lists the unfinished changes every 30 seconds', () => {
  const topic = creation('google_pubsub_topic', 'orders');
  const fields = [creation('google_firestore_field', 'a'), creation('google_firestore_field', 'b')];
  const lines: string[] = [];
  const progress = new ApplyProgressReporter({ resource_changes: [topic, ...fields] }, (line) =>
    lines.push(line),
  );
  progress.read('a line from a wrapper script');
  for (const { address } of [topic, ...fields]) progress.read(event('apply_start', address, 0));
  progress.read(event('apply_complete', topic.address, 1));
  for (let seconds = 10; seconds <= 60; seconds += 10) {
    for (const { address } of fields) progress.read(event('apply_progress', address, seconds));
  }
  assert.deepEqual(lines, ['  [1/3] created topic orders', '  [1/3] waiting for index and TTL settings (2)']);
});

test('estimateMinutes returns 20 for 100 new service accounts, and no estimate for one new topic', () => {
  const accounts = Array.from({ length: 100 }, (_, index) => creation('google_service_account', `a${index}`));
  assert.equal(estimateMinutes({ resource_changes: accounts }), 20);
  assert.equal(estimateMinutes({ resource_changes: [creation('google_pubsub_topic', 'orders')] }), undefined);
});
