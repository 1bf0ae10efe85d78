import assert from 'node:assert/strict';
import { test } from 'node:test';
import { assertProblems, load } from './config-fixture.ts';

const NAMED = 'deployment: billing\nsubscribers: { invoices: { topic: orders, later: true } }\n';
const FOREIGN = 'topics: { orders: { project: shop-core } }\n';

test('a named deployment has its own database and App Engine service by default', () => {
  for (const keys of ['', 'createApp: true', 'createApp: true, service: republisher']) {
    const { database, republisher } = load(`${NAMED}republisher: { ${keys} }`);
    assert.deepEqual(
      [database.name, republisher.service],
      ['pubsub-guarantees-billing', 'republisher-billing'],
    );
  }
});

test('a named deployment needs its own prefix in an existing database', async () =>
  assertProblems(`${NAMED}database: { name: shop, existing: true }`, /^3: .*Set database.prefix/));

test('no function can publish to a topic with a project', async () => {
  for (const route of ['kind: pipeline, from: orders, to: ready', 'kind: dedup, from: raw, to: orders'])
    await assertProblems(`${FOREIGN}functions: { one: { ${route} } }`, /^2: .*publishes to orders/);
});

test('two subscribers cannot have one subscription', async () =>
  assertProblems(
    'subscribers:\n  one: { topic: orders, subscription: two }\n  two: { topic: orders }',
    /^3: the name two is taken by the subscription of one/,
  ));
