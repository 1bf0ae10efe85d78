import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ConfigError } from 'pubsub-guarantees';
import { delayConfig } from './delay.ts';

const BASE = { TARGET_TOPIC: 'out', SOURCE_TOPIC: 'source', TASKS_LOCATION: 'us-central1' };
const read = (variables: Record<string, string>) =>
  delayConfig({ ...BASE, ...variables }, 'p', 'TARGET_TOPIC');
const full = (id: string): string => `projects/p/locations/us-central1/queues/${id}`;

test('DELAY_QUEUE and DELAY_QUEUES accept queue IDs and full names', () => {
  assert.deepEqual(read({ DELAY_QUEUE: 'a' }).queues, [full('a')]);
  assert.deepEqual(read({ DELAY_QUEUES: 'a' }).queues, [full('a')]);
  const elsewhere = 'projects/q/locations/europe-west1/queues/c';
  assert.deepEqual(read({ DELAY_QUEUES: `a, b ,${elsewhere}` }).queues, [full('a'), full('b'), elsewhere]);
  assert.deepEqual(read({ DELAY_QUEUES: elsewhere, TASKS_LOCATION: '' }).queues, [elsewhere]);
  assert.deepEqual(read({ DELAY_QUEUES: ' ', DELAY_QUEUE: 'a' }).queues, [full('a')]);
});

test('DELAY_LEDGER accepts keys, all or off, with keys as the default', () => {
  assert.equal(read({ DELAY_QUEUE: 'a' }).ledger, 'keys');
  for (const value of ['keys', 'all', 'off'] as const) {
    assert.equal(read({ DELAY_QUEUE: 'a', DELAY_LEDGER: value }).ledger, value);
  }
});

test('the payload store is on unless DELAY_PAYLOADS is off', () => {
  assert.equal(read({ DELAY_QUEUE: 'a' }).payloads, true);
  assert.equal(read({ DELAY_QUEUE: 'a', DELAY_PAYLOADS: 'off' }).payloads, false);
});

const REFUSED: readonly (readonly [what: string, variables: Record<string, string>, says: RegExp])[] = [
  ['a missing queue', {}, /^DELAY_QUEUE is not set\. Expected: .*DELAY_QUEUES/],
  [
    'DELAY_QUEUE combined with DELAY_QUEUES',
    { DELAY_QUEUE: 'a', DELAY_QUEUES: 'b,c' },
    /^DELAY_QUEUE is "a"\. Expected: no value, because DELAY_QUEUES is set/,
  ],
  [
    'a duplicate queue',
    { DELAY_QUEUES: 'a,b,a' },
    /^DELAY_QUEUES is "a,b,a"\. Expected: a list without duplicates/,
  ],
  [
    'a queue listed by both its ID and its full name',
    { DELAY_QUEUES: `a,${full('a')}` },
    /^DELAY_QUEUES is .* a list without duplicates/,
  ],
  ['an empty queue ID', { DELAY_QUEUES: 'a,,b' }, /^DELAY_QUEUES is ""\. Expected: a queue ID/],
  ['an invalid queue ID', { DELAY_QUEUES: 'a,b/c' }, /^DELAY_QUEUES is "b\/c"\. Expected: a queue ID/],
  ['a space-separated queue list', { DELAY_QUEUES: 'a b' }, /^DELAY_QUEUES is "a b"\. Expected: a queue ID/],
  ['a queue ID without a location', { DELAY_QUEUES: 'a', TASKS_LOCATION: '' }, /^TASKS_LOCATION is not set/],
  [
    'an unknown ledger mode',
    { DELAY_QUEUE: 'a', DELAY_LEDGER: 'on' },
    /^DELAY_LEDGER is "on"\. Expected: keys or all or off/,
  ],
  [
    'a DELAY_PAYLOADS value other than "on" or "off"',
    { DELAY_QUEUE: 'a', DELAY_PAYLOADS: 'no' },
    /^DELAY_PAYLOADS is "no"\. Expected: on or off/,
  ],
];
for (const [what, variables, says] of REFUSED) {
  test(`delayConfig rejects ${what} and names the variable`, () => {
    assert.throws(
      () => read(variables),
      (error) => error instanceof ConfigError && says.test(error.message),
    );
  });
}
