/** Tests `onMissing: continue` in `select`, `latest` and `debounce`. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { delay } from '../delay/delay.ts';
import { policyConsumer, RETURN } from '../fixtures/policy-consumer.ts';
import { orderedDelivery } from '../order/in-order.ts';
import { memoryStreams } from '../order/memory.ts';
import { memoryLedger } from '../schedules/memory.ts';
import { memoryTasks } from '../tasks/memory.ts';
import { decodeDelayed } from '../tasks/task-body.ts';
import { debounce } from './debounce.ts';
import { latest } from './latest.ts';
import { memoryLatest } from './latest/memory.ts';
import { select, type Selectors } from './select.ts';

const CONTINUE = { onMissing: 'continue' } as const;
const TOPIC = 'projects/p/topics/return';
const EMPTY_VALUES = [undefined, null, '', false, [], {}];
const ZERO_DATES = [
  '0000-00-00 00:00:00',
  '0001-01-01T00:00:00',
  '0001-01-01T00:00:00Z',
  '0001-01-01 00:00:00 +0000 UTC',
  '1970-01-01T01:00:00+01:00',
  'Thu, 01 Jan 1970 00:00:00 GMT',
  { seconds: 0, nanos: 0 },
];

/** Returns a consumer that delays. `sendValue` delivers the body `{ "value": … }`. */
function start(stages: Parameters<typeof policyConsumer>[0]) {
  let queue;
  const consumer = policyConsumer((parts) => {
    const { clock } = parts;
    queue = memoryTasks({ clock });
    return { later: delay(queue, { clock, topic: TOPIC }), ...stages(parts) };
  });
  return {
    ...consumer,
    sendValue: (value: unknown, parts = {}) => consumer.send(JSON.stringify({ value }), parts),
    lastTask: () => decodeDelayed(queue.created.at(-1).body),
  };
}

const selecting = (selectors: Selectors) => start(() => ({ select: select(selectors, CONTINUE) }));
const newest = () =>
  start(({ clock }) => ({
    latest: latest(memoryLatest({ clock }), { key: 'value:k', version: 'body:/value', clock, ...CONTINUE }),
  }));

test('a message with an absent, empty or zero time runs at once, or keeps its own delay', async () => {
  for (const [name, values] of [
    ['deliverAt', [...EMPTY_VALUES, ...ZERO_DATES, 0, '0', -1, -62_135_596_800]],
    ['delay', [...EMPTY_VALUES, 0, -1, '0s', '00:00:00']],
  ] as const) {
    const { sendValue } = selecting({ [name]: 'body:/value' });
    for (const value of values) {
      const results = [await sendValue(value), await sendValue(value, { attributes: { delay: '1m' } })];
      assert.deepEqual(results, ['handled', 'scheduled'], `${name}: ${JSON.stringify(value)}`);
    }
  }
});

test('an unreadable value becomes one dead letter, whose error names the remedy', async () => {
  for (const [selectors, value] of [
    [{ deliverAt: 'body:/value' }, '2030-01-31T08:00:00'],
    [{ deliverAt: 'body:/value' }, '2030-01-31'],
    [{ deliverAt: 'body:/value' }, { seconds: 1 }],
    [{ deliverAt: () => new Date('tomorrow') }, null],
    [{ deliverAt: () => JSON.parse('NaN') }, null],
    [{ delay: 'body:/value' }, 'soon'],
    [{ dedupId: 'body:/value' }, { $oid: '17' }],
    [{ scheduleKey: 'body:/value' }, true],
    [{ sequence: 'body:/value' }, 0.5],
  ] as const) {
    const { sendValue, published, runs } = selecting(selectors);
    assert.equal(await sendValue(value), 'SELECTOR_FAILED', JSON.stringify(value));
    assert.deepEqual([runs, published.length], [[], 1]);
    assert.match(published[0]!.attributes['deadLetterError']!, /correct the message or the selector/);
  }
});

test('a broken JSON object is a dead letter, and any other body has no value', async () => {
  const { send } = selecting({ deliverAt: 'body:/at' });
  for (const body of ['{"at": "2030-01-31T08:00:00Z", "score": NaN}', '[\n  {"score": Infinity}]', '{at: 1}'])
    assert.equal(await send(body), 'SELECTOR_FAILED');
  for (const body of ['[INFO] plain text', '\n{A protobuf field of 123 bytes', ''])
    assert.equal(await send(body), 'handled');
});

test('firstOf skips a missing time, but not a delay of zero', async () => {
  const { send, sendValue, clock } = selecting({ deliverAt: { firstOf: ['body:/value', 'attribute:at'] } });
  const parts = { attributes: { at: new Date(clock.now() + 60_000).toISOString() } };
  for (const value of ['', 0, ...ZERO_DATES]) assert.equal(await sendValue(value, parts), 'scheduled');
  assert.equal(await send('plain text', parts), 'scheduled');
  assert.equal(await sendValue('soon', parts), 'SELECTOR_FAILED');
  assert.equal(await selecting({ delay: { firstOf: ['body:/value', 'value:5m'] } }).sendValue(0), 'handled');
});

test('a padded number joins its stream, and 0 does so only if the stream starts there', async () => {
  const ordering = (first: 0 | 1) =>
    start(({ clock }) => ({
      select: select({ sequence: 'body:/value', sequenceKey: 'value:k' }, CONTINUE),
      inOrder: orderedDelivery(memoryStreams({ clock }), { clock, start: first }).middleware,
    }));
  const [fromOne, fromZero] = [ordering(1), ordering(0)];
  assert.equal(await fromOne.sendValue('002'), 'held');
  for (const value of [0, 0, -1]) assert.equal(await fromOne.sendValue(value), 'handled');
  assert.deepEqual([await fromZero.sendValue(0), await fromZero.sendValue(0)], ['handled', 'stale']);
});

test('latest runs an empty version or a zero date unchecked, and compares any other version', async () => {
  const [byTime, byNumber] = [newest(), newest()];
  await byTime.sendValue({ _seconds: 2, _nanoseconds: 0 });
  for (const value of [...EMPTY_VALUES, ...ZERO_DATES])
    assert.equal(await byTime.sendValue(value), 'handled');
  assert.equal(await byTime.sendValue({ _seconds: 1, _nanoseconds: 0 }), 'stale');
  assert.equal(await byTime.sendValue('2030-01-31T08:00:00'), 'SELECTOR_FAILED');
  assert.deepEqual([await byNumber.sendValue(1), await byNumber.sendValue(0)], ['handled', 'stale']);
});

test('debounce runs a message with an empty key at once, and dead-letters an unreadable key', async () => {
  const { send } = policyConsumer(({ clock }) => {
    const burst = { key: 'body:/id', wait: '1m', maxWait: '1m', ...CONTINUE } as const;
    const ports = { clock, topic: TOPIC, ledger: memoryLedger({ clock }) };
    return { debounce: debounce(memoryTasks({ clock }), { ...burst, ...ports }) };
  });
  assert.deepEqual([await send('{"id":""}'), await send('{"id":[1]}')], ['handled', 'SELECTOR_FAILED']);
});

test('a message with an unreadable value finishes if it was already waiting', async () => {
  for (const { sendValue } of [selecting({ dedupId: 'body:/value' }), newest()])
    for (const attributes of [{ retryAttempt: '1' }, { deliveredAfter: '2020-01-01T00:00:00Z' }])
      assert.equal(await sendValue({ $oid: '17' }, { attributes, subscription: RETURN }), 'handled');
});

test('a new delayed message with an unreadable version does not run unchecked', async () => {
  const { sendValue, lastTask } = newest();
  await sendValue('nine', { attributes: { delay: '1m' } });
  const { attributes } = lastTask().message;
  assert.equal(await sendValue('nine', { attributes, subscription: RETURN }), 'SELECTOR_FAILED');
});
