/** Without `unverified`, any order of publishes, edits, retries and replays gives each event one effect. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { byDepth, SEED } from '#shared/fixtures/depth.ts';
import { THIS_TREE } from './deployment.ts';
import { playHistory } from './play.ts';
import { schedules } from './schedule.ts';

const REQUIRED_CASES = [
  'equal retry',
  'retry with another attribute',
  'empty ID',
  'delayed message',
  'missed message',
  'handler failure',
  'switch to ack',
  'switch to deadLetter',
  'late draft',
  'concurrent plans',
  'edit predicts edited',
  'edit predicts no-conflict',
  ...['runs', 'duplicate', 'dedup-conflict'].map((name) => `retry predicts ${name}`),
  ...['runs', 'duplicate', 'dead-letter', 'other-data', 'other-attributes'].flatMap((name) => [
    `replay predicts ${name}`,
    `replay with new IDs predicts ${name}`,
  ]),
  ...['dead-letters edit', 'dead-letters relaunch', 'replay'].flatMap((kind) => [
    `${kind} ends with an item done`,
    `${kind} ends with an item changed`,
  ]),
  'dead-letters relaunch ends with an item failed',
  'replay ends with an item failed',
];

// The histories run before the first test, because node:test then tracks every promise.
const reachedCases = { withSelector: new Set<string>(), withoutSelector: new Set<string>() };
const details = await fc.check(
  fc.asyncProperty(schedules, async (schedule) => {
    const { violations, cases } = await playHistory(THIS_TREE, schedule);
    for (const name of cases)
      reachedCases[schedule.hasSelector ? 'withSelector' : 'withoutSelector'].add(name);
    assert.deepEqual(violations, []);
  }),
  { seed: SEED, numRuns: byDepth(300, 10_000), includeErrorInReport: true },
);

test('every event takes effect once in random histories with reused IDs', () => {
  assert.ok(!details.failed, fc.defaultReportMessage(details));
});

test('the histories reach every case, with and without a selector', () => {
  for (const [group, cases] of Object.entries(reachedCases))
    assert.deepEqual(
      REQUIRED_CASES.filter((name) => !cases.has(name)),
      [],
      `these cases were not reached ${group}`,
    );
});
