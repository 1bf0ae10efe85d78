/** Messages of publishers that print values in their own way, or that have attributes with the toolkit's names. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { retry } from './core/outcome.ts';
import { dedup } from './dedup/dedup.ts';
import { memoryClaims } from './dedup/memory.ts';
import { delay } from './delay/delay.ts';
import { retryLater } from './delay/retry-later.ts';
import { policyConsumer } from './fixtures/policy-consumer.ts';
import { orderedDelivery } from './order/in-order.ts';
import { memoryStreams } from './order/memory.ts';
import { debounce } from './policies/debounce.ts';
import { expire } from './policies/expire.ts';
import { select } from './policies/select.ts';
import { outgoing } from './publish/compose-message.ts';
import { forward } from './publish/forward.ts';
import { memoryLedger } from './schedules/memory.ts';
import { memoryTasks } from './tasks/memory.ts';
import { decodeDelayed } from './tasks/task-body.ts';

function start(names, selectStage?, handle = forward('out')) {
  let queue;
  const consumer = policyConsumer(({ clock }) => {
    queue = memoryTasks({ clock });
    const options = { clock, topic: 'projects/p/topics/return' };
    const ledger = memoryLedger({ clock });
    const stages = {
      later: delay(queue, { ...options, ledger }),
      debounce: debounce(queue, { ...options, ledger, key: 'value:k', wait: '1m', maxWait: '1m' }),
      retryLater: retryLater(queue, { ...options, after: ['1h'] }),
      inOrder: orderedDelivery(memoryStreams({ clock }), { clock }).middleware,
      once: dedup(memoryClaims({ clock }), { clock }),
      expire: expire({ after: '1h' }),
    };
    return { ...Object.fromEntries(names.map((name) => [name, stages[name]])), select: selectStage };
  }, handle);
  const startMs = consumer.clock.now();
  return {
    ...consumer,
    send: (attributes, body = {}) => consumer.send(JSON.stringify(body), { attributes }),
    waits: () => queue.created.map(({ scheduleTimeMs }) => scheduleTimeMs - startMs),
  };
}

test('a printed delay or time schedules the message', async () => {
  const { send, waits, clock } = start(['later']);
  await send({ delay: '5m0s' });
  await send({ delay: '0', deliverAt: String(new Date(clock.now() + 60_000)) });
  assert.deepEqual(waits(), [300_000, 60_000]);
  assert.equal(await send({ delay: '-2' }), 'handled');
  assert.equal(await send({ deliverAt: '2030-01-31 08:00:00' }), 'INVALID_ATTRIBUTE');
});

for (const names of [['inOrder'], ['later', 'inOrder']])
  test(`a padded number with a zero delay and a false cancel is forwarded in its plain form by ${names.join(' and ')}`, async () => {
    const { send, published } = start(names);
    assert.equal(
      await send({ sequenceKey: 'k', sequence: '001', delay: '0:00:00', cancel: 'False' }),
      'handled',
    );
    const { attributes } = published[0];
    assert.deepEqual([attributes.sequence, attributes.delay, attributes.cancel], ['1', undefined, undefined]);
  });

test('True cancels a schedule, and False leaves the selectors in force', async () => {
  const { send, waits, clock } = start(['later'], select({ delay: 'body:/in' }));
  const publishTime = new Date(clock.now());
  await send({ scheduleKey: 'k', cancel: 'False' }, { in: 'PT3M' });
  await clock.advance(1_000);
  await send({ scheduleKey: 'k', cancel: 'True', delay: '0' });
  assert.deepEqual(waits(), [180_000]);
  const originPublishTime = new Date(publishTime.getTime() + 1).toISOString();
  assert.equal(await send({ scheduleKey: 'k', originPublishTime }, { in: 5 }), 'stale');
});

test("a selector reads the publisher's own text", async () => {
  const { send, waits } = start(
    ['later'],
    select({ delay: ({ attributes }) => Math.ceil(parseFloat(attributes.delay)) }),
  );
  await send({ delay: '1.5' });
  assert.deepEqual(waits(), [2_000]);
});

test('debounce accepts a zero delay', async () => {
  const { send, waits } = start(['debounce']);
  await send({ delay: '0s' });
  assert.deepEqual(waits(), [60_000]);
});

test('a consumer forwards attributes that ask for nothing from it unchanged', async () => {
  for (const [names, attributes] of [
    [[], { sequence: '042', delay: 'minor' }],
    [['once', 'expire'], { sequence: 'A7', deliverAt: 'the door', delay: '0m0s' }],
    [['later'], { sequence: '042' }],
    [['inOrder'], { sequence: '1', sequenceKey: 'k', delay: 'short' }],
  ]) {
    const { send, published } = start(names);
    assert.equal(await send(attributes), 'handled');
    assert.partialDeepStrictEqual(published[0].attributes, attributes);
  }
  assert.equal(await start(['once']).send({ cancel: 'True' }), 'INVALID_ATTRIBUTE');
});

test("a topic's own sequence neither prevents a retry delay nor disappears in a burst", async () => {
  const own = { attributes: { sequence: '42' } };
  for (const name of ['retryLater', 'debounce']) {
    let queue;
    const { send } = policyConsumer(
      ({ clock }) => {
        queue = memoryTasks({ clock });
        const options = { clock, topic: 'projects/p/topics/return' };
        const burst = { ledger: memoryLedger({ clock }), key: 'value:k', wait: '1m', maxWait: '1m' };
        return {
          [name]:
            name === 'debounce' ? debounce(queue, { ...options, ...burst }) : retryLater(queue, options),
        };
      },
      async () => retry(new Error('busy'), '2s'),
    );
    assert.equal(await send('x', own), 'scheduled');
    assert.equal(decodeDelayed(queue.created[0].body).message.attributes['sequence'], '42');
  }
});

test('outgoing expands a cron macro next to a false cancel', () => {
  const attributes = { scheduleKey: 'k', scheduleCron: '@daily', cancel: 'False' };
  assert.deepEqual(outgoing('t', { data: 'x', attributes }).attributes, {
    scheduleKey: 'k',
    scheduleCron: '0 0 * * *',
  });
});

test('a retry waits for a fractional delay, and follows the schedule if its delay is missing', async () => {
  const { send, waits, log } = start(['retryLater'], undefined, async ({ attributes }) =>
    retry(new Error('HTTP 429'), attributes.after),
  );
  for (const after of ['599.5s', 'NaNs']) await send({ after });
  assert.equal(await send({ after: '1893456000s' }), 'NO_OUTCOME');
  assert.deepEqual(
    waits().map((ms) => Math.min(ms, 3_600_000)),
    [599_500, 3_600_000],
  );
  assert.ok(log.lines.some(({ fields }) => fields.messageId === '2' && /HTTP 429/.test(fields.error)));
});

test('outgoing writes printed values in their plain forms', () => {
  const attributesOf = (parts) => outgoing('out', { data: 'x', ...parts }).attributes;
  assert.deepEqual(attributesOf({ delay: '1.5h', cancel: false }), { delay: '5400' });
  assert.deepEqual(attributesOf({ delay: -1 }), { delay: '0' });
  assert.deepEqual(attributesOf({ deliverAt: '2020-01-31 08:00:00+00' }), {
    deliverAt: '2020-01-31T08:00:00+00:00',
  });
  assert.deepEqual(attributesOf({ attributes: { delay: 'PT5M' } }), { delay: '300000ms' });
});
