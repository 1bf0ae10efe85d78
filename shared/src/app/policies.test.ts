import assert from 'node:assert/strict';
import { test } from 'node:test';
import { memoryLog } from '../fixtures/deliveries.ts';
import { checkCombinations, logWarnings } from './policies.ts';
import { findSubscriber, readSettings, type SubscriberOverride } from './settings.ts';

const DEPLOYED = {
  deadLetterTopic: 'search-dead-letters',
  returnTopic: 'search-return',
  returnSubscription: 'search-return',
  latest: { key: 'body:/id', version: 'body:/version' },
  debounce: { key: 'body:/id', wait: '5s', maxWait: '1m' },
};

/** Returns the warnings that the subscriber logs. */
function start(deployed: object, override: SubscriberOverride): string[] {
  const firestore = { database: 'shop', prefix: 'shop' };
  const variable = JSON.stringify({
    version: 2,
    project: 'shop',
    firestore,
    subscribers: { search: deployed },
  });
  const settings = readSettings({ PUBSUB_GUARANTEES: variable }, { subscribers: { search: override } });
  const [subscriber, log] = [findSubscriber(settings, 'search'), memoryLog()];
  checkCombinations(subscriber);
  logWarnings(subscriber, log);
  return log.lines.map(({ message }) => message);
}

test('a selector function in code does not count as a different key', () => {
  assert.deepEqual(start(DEPLOYED, { latest: { key: () => 'a' } }), []);
  assert.deepEqual(start(DEPLOYED, { latest: { key: () => 'a' }, debounce: { key: () => 'a' } }), []);
});

test('a subscriber starts with a warning if its deployed options lose messages, but its code cannot add a loss', () => {
  const deployed = { ...DEPLOYED, debounce: { ...DEPLOYED.debounce, key: 'body:/shop' } };
  assert.match(start(deployed, { deadLetterTopic: 'dead' }).join(), /^debounce\.key of search differs/);
  assert.throws(() => start(deployed, { latest: { version: 'value:1' } }), /latest\.version is a constant/);
});
