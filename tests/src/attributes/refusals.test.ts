/** The dead letters of messages whose request a consumer would ignore, their remedies, and the messages that must pass. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Attributes } from '#shared/core/message.ts';
import { outgoing } from '#shared/publish/compose-message.ts';
import { deploy, type Setup } from './deployment.ts';

const HOUR_MS = 3_600_000;
/** The virtual clock starts at midnight. */
const IN_AN_HOUR = '2030-01-01T01:00:00Z';
const OFF = { env: { STRICT_ATTRIBUTES: 'off' } };

const aFunction = (kind: string, entry = {}): Setup => ({ kind: 'function', entry: { kind, ...entry } });
const aSubscriber = (entry = {}): Setup => ({ kind: 'subscriber', entry });
const aGuarded = (entry = {}): Setup => ({ kind: 'guarded', entry });

/** The consumer, the message, its error, the keys that the error asks for, and the hour in which the retry runs. */
const REMEDIES: readonly (readonly [Setup, Attributes, RegExp, object, number])[] = [
  [
    aFunction('delay'),
    { deliver_at: IN_AN_HOUR },
    /Did you mean "deliverAt"\? .*select.deliverAt to "attribute:deliver_at"/,
    { select: { deliverAt: 'attribute:deliver_at' } },
    1,
  ],
  [
    aSubscriber({ later: true }),
    { Delay: '1h' },
    /select.delay to "attribute:Delay"/,
    { select: { delay: 'attribute:Delay' } },
    1,
  ],
  [
    aFunction('dedup'),
    { dedup_id: '7' },
    /select.dedupId to "attribute:dedup_id".*select.onMissing to continue/,
    { select: { dedupId: 'attribute:dedup_id', onMissing: 'continue' } },
    0,
  ],
  [
    aSubscriber({ once: true }),
    { delay: '1h' },
    /Set "later: true" for the subscriber "reader"/,
    { later: true },
    1,
  ],
  [aSubscriber({ once: true }), { delay: '1h' }, /at once, set "later: false"/, { later: false }, 0],
  [aFunction('dedup'), { deliverAt: IN_AN_HOUR }, /set STRICT_ATTRIBUTES to "off"/, OFF, 0],
  [
    aFunction('fifo'),
    { delay: '1h', sequenceKey: 'k', sequence: '1' },
    /A numbered message cannot be delayed.*"off"/,
    OFF,
    0,
  ],
  [
    aFunction('fifo'),
    { parcel: '7', seq: '1' },
    /sequence is missing.*select.sequence and select.sequenceKey/,
    { select: { sequence: 'attribute:seq', sequenceKey: 'attribute:parcel' } },
    0,
  ],
  [aFunction('fifo'), {}, /sequence is missing.*STRICT_ATTRIBUTES to "off"/, OFF, 0],
];

for (const [setup, attributes, error, remedy, hour] of REMEDIES) {
  const title = `the ${setup.kind} ${JSON.stringify(setup.entry)} dead-letters ${JSON.stringify(attributes)}`;
  test(`${title}, and Desk's retry runs after ${JSON.stringify(remedy)}`, async () => {
    const deployment = await deploy(setup, { ...setup, entry: { ...setup.entry, ...remedy } });
    const { clock, seen } = deployment;
    deployment.publish('a', attributes);
    await clock.advance(60_000);
    assert.deepEqual([seen.deliveries, seen.runs], [1, []]);
    assert.deepEqual(
      seen.deadLetters.map(({ reason }) => reason),
      ['ATTRIBUTE_REFUSED'],
    );
    assert.match(seen.deadLetters[0].error, error);

    await deployment.redeploy();
    assert.equal(await clock.until(deployment.retryDeadLetters()), 1);
    await clock.advance(HOUR_MS);
    assert.deepEqual(
      seen.runs.map(({ atMs }) => Math.floor(atMs / HOUR_MS)),
      [hour],
    );
    assert.equal(seen.deadLetters.length, 1);
  });
}

/** Returns the reason of the message's dead letter, or `runs`. */
async function send(setup: Setup, attributes: Attributes, more = {}): Promise<string> {
  const { clock, publish, seen } = await deploy(setup);
  publish('a', attributes, more);
  await clock.advance(5_000);
  return [...seen.runs.map(() => 'runs'), ...seen.deadLetters.map(({ reason }) => reason)].join();
}

test("Desk's retry of a misspelled time is a dead letter again if nothing has changed", async () => {
  const { clock, publish, seen, retryDeadLetters } = await deploy(aSubscriber({ later: true }));
  publish('a', { deliver_at: IN_AN_HOUR });
  await clock.advance(1_000);
  await clock.until(retryDeadLetters());
  await clock.advance(1_000);
  assert.deepEqual([seen.runs, seen.deadLetters.length], [[], 2]);
});

test('a consumer without `later` never runs a schedule or its cancellation', async () => {
  for (const setup of [
    aGuarded({ once: true }),
    aSubscriber({ later: false }),
    aFunction('fifo'),
    aFunction('dedup', OFF),
  ])
    for (const attributes of [{ scheduleKey: 'k' }, { scheduleKey: 'k', cancel: 'true' }])
      assert.equal(await send(setup, attributes), 'SCHEDULE_KEY_UNSUPPORTED', JSON.stringify(setup));
});

test('a cron expression that would run only once is a dead letter', async () => {
  for (const more of [{}, { delay: '1' }])
    assert.equal(await send(aFunction('delay'), { scheduleCron: '0 9 * * *', ...more }), 'ATTRIBUTE_REFUSED');
});

test("a recurring schedule's misspelled start is a dead letter, unless a selector reads it", async () => {
  const request = { scheduleKey: 'k', scheduleCron: '*/10 * * * *', deliver_at: IN_AN_HOUR };
  assert.equal(await send(aFunction('delay'), request), 'ATTRIBUTE_REFUSED');
  const select = { deliverAt: 'attribute:deliver_at' };
  const { clock, publish, seen } = await deploy(aFunction('delay', { select }));
  publish('a', request);
  await clock.advance(HOUR_MS + 60_000);
  assert.deepEqual(
    seen.runs.map(({ atMs }) => Math.floor(atMs / HOUR_MS)),
    [1],
  );
});

for (const setup of [
  aSubscriber({ later: true }),
  aFunction('delay', { env: { STRICT_ATTRIBUTES: 'on' } }),
  aFunction('pipeline', { select: { dedupId: 'attribute:id', scheduleKey: 'attribute:cart' } }),
]) {
  test(`a cancellation ignores the times of its reminder in the ${setup.kind} ${JSON.stringify(setup.entry)}`, async () => {
    const { clock, publish, seen } = await deploy(setup);
    const times: readonly Attributes[] = [
      { deliverAt: IN_AN_HOUR },
      { delay: '1h', deliverAt: 'None' },
      { deliver_at: IN_AN_HOUR },
      { scheduleCron: '0 25 * * *', scheduleTimeZone: 'BST', scheduleUntil: '0001-01-01' },
    ];
    for (const key of ['kept', ...times.keys()].map(String))
      publish(key, { scheduleKey: key, cart: key, id: key, deliverAt: IN_AN_HOUR });
    await clock.advance(60_000);
    for (const [key, time] of times.entries())
      publish('-', { scheduleKey: String(key), cancel: 'True', ...time });
    await clock.advance(2 * HOUR_MS);
    assert.deepEqual([seen.runs.length, seen.deadLetters], [1, []]);
  });
}

test('a misspelled time without an offset is a dead letter until it has passed in every zone', async () => {
  assert.equal(
    await send(aFunction('delay'), { deliver_at: '2029-12-31 17:00:00.123456' }),
    'ATTRIBUTE_REFUSED',
  );
  assert.equal(await send(aFunction('delay'), { deliver_at: '2029-12-31 11:00:00' }), 'runs');
});

test('a misspelled sequenceKey is a dead letter only if the ordering key names another stream', async () => {
  const attributes = { sequence: '1', sequence_key: 'order-17' };
  assert.equal(await send(aFunction('fifo'), attributes, { orderingKey: 'order-17' }), 'runs');
  assert.equal(await send(aFunction('fifo'), attributes, { orderingKey: 'shop' }), 'ATTRIBUTE_REFUSED');
});

test('a name that a selector reads is not refused', async () => {
  const select = {
    dedupId: 'attribute:dedup_id',
    delay: 'attribute:Delay',
    scheduleKey: 'attribute:schedule_key',
  };
  const attributes = { dedup_id: '7', Delay: '2s', schedule_key: 'k' };
  for (const setup of [aFunction('pipeline', { select }), aSubscriber({ once: true, later: true, select })]) {
    assert.equal(await send(setup, attributes), 'runs');
    assert.equal(await send(setup, { ...attributes, cancel: 'true' }), '');
  }
});

test('fifo forwards an unnumbered message that its selectors or an operator allow', async () => {
  const select = { sequence: 'attribute:seq', onMissing: 'continue' };
  assert.equal(await send(aFunction('fifo', { select }), {}), 'runs');
  assert.equal(
    await send(aFunction('fifo'), { resentAs: 'unordered', Sequence: '1', sequence_key: 'k' }),
    'runs',
  );
});

test('a message with a misspelled name finishes if it has already waited in the queue', async () => {
  const accepted = { dedupId: 'source/7', Delay: '1d', schedule_key: 'k', scheduleCron: '0 9 * * *' };
  for (const mark of [{ deliveredAfter: '2030-01-01T00:00:00Z' }, { retryAttempt: '1' }, { retryChain: 'a' }])
    for (const setup of [aFunction('pipeline'), aSubscriber()])
      assert.equal(await send(setup, { ...accepted, ...mark }), 'runs', JSON.stringify(mark));
  assert.equal(await send(aSubscriber({ later: true }), accepted, { topic: 'reader-return' }), 'runs');
  assert.equal(await send(aSubscriber({ later: true }), accepted), 'ATTRIBUTE_REFUSED');
});

test("a reader of dead letters receives another consumer's requests", async () => {
  for (const mark of [
    { deadLetterSource: 'projects/shop/subscriptions/billing' },
    { CloudPubSubDeadLetterSourceSubscription: 'billing' },
  ]) {
    for (const request of [{ deliver_at: IN_AN_HOUR }, { delay: '1h' }])
      for (const setup of [aSubscriber(), aGuarded()])
        assert.equal(await send(setup, { ...request, ...mark }), 'runs', JSON.stringify([setup, request]));
    assert.equal(await send(aGuarded(), { scheduleKey: 'k', cancel: 'true', ...mark }), 'runs');
  }
});

test('a dead letter that is republished to its own consumer is checked again', async () => {
  const mark = { deadLetterSource: 'projects/123/subscriptions/reader' };
  assert.equal(await send(aSubscriber(), { deliver_at: IN_AN_HOUR, ...mark }), 'ATTRIBUTE_REFUSED');
  assert.equal(await send(aGuarded(), { scheduleKey: 'k', ...mark }), 'SCHEDULE_KEY_UNSUPPORTED');
});

test('cancel is read as languages and databases print a boolean', async () => {
  for (const [values, runs] of [
    [['1', 't', 'TRUE'], 0],
    [['0', 'f', '', 'False'], 1],
  ] as const) {
    for (const cancel of values) {
      const { clock, publish, seen } = await deploy(aFunction('delay'));
      publish('reminder', { scheduleKey: 'k', delay: '5s' });
      await clock.advance(1_000);
      publish('change', { scheduleKey: 'k', cancel });
      await clock.advance(10_000);
      assert.deepEqual([seen.runs.length, seen.deadLetters], [runs, []], cancel);
    }
  }
});

test('outgoing names the option for a misspelled attribute, and accepts the attribute beside that option', () => {
  const attributes = { dedup_id: '7' };
  assert.throws(() => outgoing('orders', { attributes }), {
    code: 'INVALID_ATTRIBUTE',
    message: /^Attribute dedup_id has no effect\. .* Use the option dedupId/,
  });
  assert.deepEqual(outgoing('orders', { attributes, dedupId: '7' }).attributes, {
    ...attributes,
    dedupId: '7',
  });
  assert.doesNotThrow(() => outgoing('flights', { attributes: { Delay: '300' }, delay: 0 }));
});
