/**
 * These tests cover `deriveTopology` by itself. The checks in deploy/checks compare its results with the Terraform
 * and gcloud deployments.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { load } from './config-fixture.ts';
import { deriveTopology } from './index.ts';

const topology = deriveTopology(
  load(`topics: { orders: { existing: true } }
functions:
  once: { kind: dedup, from: orders, to: unique, env: { HANDLER_TIMEOUT: 2m } }
  relay: { kind: dedup, from: orders, to: unique, env: { OUTBOX: "on" } }
  later: { kind: delay, from: orders, to: due }
  order: { kind: fifo, from: orders, to: sorted }
  all: { kind: pipeline, from: events, to: handled }
  sagas: { kind: saga, from: saga, steps: [stock], module: ./sagas.ts }
subscribers:
  billing: { topic: orders, later: true }
  mail: { topic: orders, later: false }
database: { name: shop, prefix: pg }
`),
);

test('deriveTopology enables the periodic sweep for every function except dedup without an outbox', () => {
  const swept = topology.functions.filter((each) => each.swept).map(({ name }) => name);
  assert.deepEqual(swept, ['relay', 'later', 'order', 'all', 'sagas']);
});

test('ALLOWED_TOPICS lists exactly the topics that delayed messages are published to', () => {
  assert.equal(
    topology.republisher?.variables['ALLOWED_TOPICS'],
    'all-return,billing-return,due,events,saga',
  );
});

test("the republisher, the functions and the user's code share one database", () => {
  for (const each of [topology.republisher, ...topology.functions]) {
    assert.deepEqual(
      [each?.variables['FIRESTORE_DATABASE'], each?.variables['COLLECTION_PREFIX']],
      ['shop', 'pg'],
    );
  }
  assert.deepEqual(topology.app.firestore, { database: 'shop', prefix: 'pg' });
});

test("only the consumers that run the user's code have a dead-letter policy, and the others keep messages for 31 days", () => {
  const limitsOf = (name: string): unknown[] => {
    const subscription = topology.subscriptions.find((each) => each.name === name);
    return [subscription?.deadLetter?.maxDeliveryAttempts, Number(subscription?.retentionSeconds) / 86_400];
  };
  for (const name of ['once', 'later', 'order', 'all'].flatMap((each) => [`${each}-push`, `${each}-return`]))
    assert.deepEqual(limitsOf(name), [undefined, 31], name);
  for (const name of ['sagas-push', 'sagas-return', 'billing', 'billing-return'])
    assert.deepEqual(limitsOf(name), [100, 7], name);
});

test('every dead-letter topic exists and has a subscription', () => {
  const topics = [
    ...topology.functions.map(({ deadLetterTopic }) => deadLetterTopic),
    ...topology.subscriptions.flatMap(({ deadLetter }) => deadLetter?.topic ?? []),
  ];
  assert.equal(new Set(topics).size, 8);
  for (const topic of [...topics, 'republisher-dead-letters']) {
    assert.ok(
      topology.topics.some(({ name }) => name === topic),
      topic,
    );
    assert.ok(
      topology.subscriptions.some((each) => each.topic === topic),
      topic,
    );
  }
});

test('the function timeout and the ack deadline are 10 s and 30 s longer than HANDLER_TIMEOUT', () => {
  const { HANDLER_TIMEOUT, FUNCTION_TIMEOUT } = topology.functions[0]?.variables ?? {};
  const subscription = topology.subscriptions.find(({ name }) => name === 'once-push');
  assert.deepEqual(
    [HANDLER_TIMEOUT, FUNCTION_TIMEOUT, subscription?.ackDeadlineSeconds],
    ['120s', '130s', 150],
  );
});

test('there is no queue or republisher if no consumer uses delays or ordering', () => {
  const { queues, republisher, app } = deriveTopology(
    load('subscribers: { mail: { topic: orders, once: true } }'),
  );
  assert.deepEqual([queues, republisher, app.delay], [{}, undefined, undefined]);
});
