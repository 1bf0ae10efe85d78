import assert from 'node:assert/strict';
import { test } from 'node:test';
import { assertProblems, load } from './config-fixture.ts';
import { configWarnings } from './index.ts';

test("a subscriber's name cannot start with goog in any letter case", () =>
  assertProblems('subscribers: { Google.sync: { topic: orders } }', /reserves names that start with goog/));

test('an error in a subscriber with a dotted name has its own line', () =>
  assertProblems(
    'subscribers:\n  api: { topic: orders }\n  api.once:\n    topic: orders\n    later: 1',
    /^5: subscribers\."api\.once"\.later is 1/,
  ));

test('only a private alwaysOn service that sets maxInstances above 1 gets a warning', () => {
  const config = load(`services:
  one: { command: a, alwaysOn: true, maxInstances: 10 }
  two: { command: a, alwaysOn: true, maxInstances: 1 }
  three: { command: a, alwaysOn: true }
  four: { command: a, alwaysOn: true, public: true, maxInstances: 2 }
  five: { command: a, maxInstances: 2 }`);
  assert.match(configWarnings(config).join('\n'), /^.*:2: warning: maxInstances of one has no effect.*$/);
});

test('added queues count toward the size of PUBSUB_GUARANTEES', () => {
  const file = `subscribers:
  one: &large { topic: orders, once: true, later: true, select: { dedupId: body:/${'a'.repeat(42_400)} } }
  two: *large
  three: *large`;
  assert.doesNotMatch(configWarnings(load(file)).join(), /128 KiB/);
  assert.match(configWarnings(load(`${file}\nrepublisher: { queues: 99 }`)).join(), /128 KiB/);
});
