import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ConfigError } from 'pubsub-guarantees';
import { delayConfig } from './delay-config.ts';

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
  ['no queue', {}, /^DELAY_QUEUE is not set\. Expected: .*DELAY_QUEUES/],
  [
    'both',
    { DELAY_QUEUE: 'a', DELAY_QUEUES: 'b,c' },
    /^DELAY_QUEUE is "a"\. Expected: no value, because DELAY_QUEUES is set/,
  ],
  [
    'one of them twice',
    { DELAY_QUEUES: 'a,b,a' },
    /^DELAY_QUEUES is "a,b,a"\. Expected: a list without duplicates/,
  ],
  [
    'one of them twice in two forms',
    { DELAY_QUEUES: `a,${full('a')}` },
    /^DELAY_QUEUES is .* a list without duplicates/,
  ],
  ['an empty one', { DELAY_QUEUES: 'a,,b' }, /^DELAY_QUEUES is ""\. Expected: a queue ID/],
  ['one that is none', { DELAY_QUEUES: 'a,b/c' }, /^DELAY_QUEUES is "b\/c"\. Expected: a queue ID/],
  ['spaces for commas', { DELAY_QUEUES: 'a b' }, /^DELAY_QUEUES is "a b"\. Expected: a queue ID/],
  ['an ID without its location', { DELAY_QUEUES: 'a', TASKS_LOCATION: '' }, /^TASKS_LOCATION is not set/],
  [
    'a ledger that is none',
    { DELAY_QUEUE: 'a', DELAY_LEDGER: 'on' },
    /^DELAY_LEDGER is "on"\. Expected: keys or all or off/,
  ],
  [
    'another word for no',
    { DELAY_QUEUE: 'a', DELAY_PAYLOADS: 'no' },
    /^DELAY_PAYLOADS is "no"\. Expected: on or off/,
  ],
];
for (const [what, variables, says] of REFUSED) {
  test(`delayConfig rejects an invalid queue or option and names the variable: ${what}`, () => {
    assert.throws(
      () => read(variables),
      (error) => error instanceof ConfigError && says.test(error.message),
    );
  });
}
