import assert from 'node:assert/strict';
import { test } from 'node:test';
import { findLosses, type ResourceChange } from './plan.ts';

const deletion = (module: string, type: string, name: string): ResourceChange => ({
  address: `module.guarantees.module.${module}.${type}.${name}`,
  type,
  change: { actions: ['delete'], before: { name }, after: null },
});

const DESK_ACCOUNT = deletion('desk[0]', 'google_service_account', 'worker_push');
const RETURN_RESOURCES = ['google_pubsub_topic', 'google_pubsub_subscription'].map((type) =>
  deletion('functions["once"]', type, 'return[0]'),
);

const namesToRetire = (...changes: readonly ResourceChange[]): readonly (string | undefined)[] => [
  ...new Set(findLosses({ resource_changes: changes }).map(({ name }) => name)),
];

test('--retire desk also permits deleting the return topic of a function that stays', () => {
  assert.deepEqual(namesToRetire(DESK_ACCOUNT, ...RETURN_RESOURCES), ['desk']);
});

test("--retire desk does not permit deleting a function's other resources", () => {
  const input = deletion('functions["once"]', 'google_pubsub_subscription', 'push');
  assert.deepEqual(namesToRetire(DESK_ACCOUNT, ...RETURN_RESOURCES, input), ['desk', 'once']);
  assert.deepEqual(namesToRetire(...RETURN_RESOURCES), ['once']);
});
