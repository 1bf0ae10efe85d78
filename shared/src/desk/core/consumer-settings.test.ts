import assert from 'node:assert/strict';
import { test } from 'node:test';
import { policyVariables } from '../../config/index.ts';
import { checkConsumerTimeouts } from '../diagnosis/timeout-check.ts';
import type { Deployment } from './deployment.ts';
import { type Description, parseDescription } from './description.ts';

/** Describes a function named `orders` and a subscriber named `billing`. */
function describeBoth(variables: object, keys: object = {}, proxy?: object): Description {
  const environment = {
    CONSUMER: 'orders',
    SOURCE_SUBSCRIPTION: 'orders-sub',
    TARGET_TOPIC: 'orders-out',
    DEAD_LETTER_TOPIC: 'orders-dead',
    ...variables,
  };
  const names = { topic: 'orders', subscription: 'billing', deadLetterTopic: 'dead', returnTopic: 'back' };
  const file = {
    version: 1,
    project: 'shop',
    functions: [{ kind: 'dedup', sourceTopic: 'orders', environment, subscription: { ackDeadline: '90s' } }],
    app: { firestore: { database: 'data', prefix: 'shop' }, subscribers: { billing: { ...names, ...keys } } },
    services: { api: { subscribers: ['billing'], proxy } },
  };
  return parseDescription(JSON.stringify(file));
}

const settingsOf = (...args: Parameters<typeof describeBoth>) =>
  describeBoth(...args).functions.map(({ settings }) => settings);

test('a function and a subscriber get the same policies, with their defaults', () => {
  const latest = { key: ['attribute:shop', 'body:/id'], version: { firstOf: ['body:/v', 'body:/at'] } };
  const expected = { latest: { ...latest, retention: '8d', onMissing: 'deadLetter', onTie: 'deadLetter' } };
  assert.deepEqual(
    settingsOf(policyVariables({ latest }), { latest }).map(({ policies }) => policies),
    [expected, expected],
  );
});

test('deduplication takes its settings from a variable or from a key', () => {
  const [ofFunction, ofSubscriber] = settingsOf(
    { DEDUP_RETENTION: ' 9d ', DEDUP_ON_CONFLICT: 'process', DEDUP_LEASE: '' },
    { once: { retention: '10d', onConflict: 'ack' } },
  );
  const { dedup, origins } = ofFunction ?? assert.fail();
  assert.deepEqual([dedup.retention, dedup.onConflict, dedup.lease], ['9d', 'process', '30s']);
  assert.deepEqual(
    [origins['record lifetime'], origins.lease],
    ['DEDUP_RETENTION', 'default of DEDUP_LEASE'],
  );
  assert.deepEqual([ofSubscriber?.dedup.retention, ofSubscriber?.dedup.onConflict], ['10d', 'ack']);
  assert.equal(settingsOf({}, { inbox: true })[1]?.origins['record lifetime'], 'default of inbox.retention');
});

test("a subscriber's start is unknown, unless it is a proxy", () => {
  const startsOf = (variables: object, proxy?: object) =>
    settingsOf(variables, { inOrder: true }, proxy).map(({ order }) => order.start);
  assert.deepEqual(startsOf({}), [1, undefined]);
  assert.deepEqual(startsOf({ ORDER_START: '0' }, { handlerTimeout: '5m' }), [0, 1]);
  assert.deepEqual(startsOf({ ORDER_START: 'counter' }, { handlerTimeout: '5m', orderStart: 'lowest' }), [
    'counter',
    'lowest',
  ]);
});

test('a description opens whichever setting is invalid', () => {
  const names = ['HANDLER_TIMEOUT', 'PUBLISHER_REPEATS_WITHIN', 'WAKE_QUEUE', 'ORDER_START', 'LATEST_KEY'];
  for (const name of [...names, 'DEDUP_ON_CONFLICT', 'LATEST_RETENTION', 'LATEST_ON_TIE'])
    assert.equal(settingsOf({ [name]: '{oops' })[0]?.dedup.retention, '8d', name);
  for (const value of [7, [], {}, true, '']) {
    const keys = { once: { retention: value, onConflict: value }, latest: { key: value, retention: value } };
    assert.equal(settingsOf({}, keys)[1]?.errors.length, 2, JSON.stringify(value));
  }
});

test("an invalid duration is reported in its own consumer's timeouts only", async () => {
  const description = describeBoth({ DEDUP_RETENTION: 'soon' }, { once: true });
  const [invalid, valid] = await Promise.all(
    description.functions.map((each) => checkConsumerTimeouts({ description } as Deployment, each, false)),
  );
  assert.deepEqual([invalid?.verdict, valid?.verdict], ['unknown', 'fit']);
  assert.match(invalid?.unread[0]?.text ?? '', /^orders: DEDUP_RETENTION is .soon./);
});
