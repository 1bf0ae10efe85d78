import assert from 'node:assert/strict';
import { test } from 'node:test';
import { toolkitTopology } from './toolkit-topology.ts';

function longestRetentionDays(isGoogleEmulator) {
  const profile = { sagas: 'sagas.ts', keepDeadLetters: true, claimStore: {}, isGoogleEmulator };
  const { subscriptions, deskSubscriptions } = toolkitTopology(profile);
  return Math.max(...[...subscriptions, ...deskSubscriptions].map((each) => each.retentionSeconds)) / 86_400;
}

test("the retention is a deployment's, except that Google's emulator accepts only seven days", () => {
  assert.equal(longestRetentionDays(false), 31);
  assert.equal(longestRetentionDays(true), 7);
});
