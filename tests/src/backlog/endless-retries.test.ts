/** Every failure that repeats either uses an attempt or raises an alert. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { retry, TransientError } from 'pubsub-guarantees/app';
import { TRANSIENT_CODES } from '#shared/core/codes.ts';
import { storeUnavailable } from '#shared/core/errors.ts';
import { silent } from '#shared/core/log.ts';
import { deploy } from './deployment.ts';
import { deployProxy } from './proxy.ts';

const [MINUTE, HOUR] = [60_000, 3_600_000];
const storeDown = () => storeUnavailable('The store is down.');

function stallLog() {
  const stalls = [];
  return {
    stalls,
    log: { ...silent, error: (_, fields) => fields?.event === 'work_stalled' && stalls.push(fields) },
  };
}

for (const [name, delayOf] of Object.entries({
  'a short delay': () => '30s',
  'a long delay': () => '15m',
  'a growing delay': (run: number) => `${run * 10}s`,
}))
  test(`a message that retries with ${name} and uses no attempt is stalled after an hour`, async () => {
    const { stalls, log } = stallLog();
    let runs = 0;
    const handler = () => () => retry(storeDown(), delayOf((runs += 1)));
    const { clock, publish, seen } = deploy({ entry: { later: true }, isPushed: false, log, handler });
    publish('a');
    await clock.advance(59 * MINUTE);
    assert.deepEqual(stalls, []);
    await clock.advance(6 * MINUTE);
    assert.deepEqual(
      [stalls[0]?.work, stalls[0]?.error, seen.deadLetters],
      ['message', 'The store is down.', 0],
    );
  });

test('counted retries, and a short outage after them, are not reported as stalled', async () => {
  const { stalls, log } = stallLog();
  const outcomes = [
    ...Array(3).fill(retry(new Error('busy'), '1h')),
    ...Array(20).fill(retry(storeDown(), '10s')),
  ];
  const { clock, publish } = deploy({
    entry: { later: true },
    isPushed: false,
    log,
    handler: () => () => outcomes.shift(),
  });
  publish('a');
  await clock.advance(4 * HOUR);
  assert.deepEqual([outcomes, stalls], [[], []]);
});

for (const [name, [isPushed, fail]] of Object.entries({
  throws: [true, () => Promise.reject(new Error('Down.'))],
  'asks for short delays': [false, () => retry(new Error('Down.'), '5s')],
}))
  test(`a message from a backlog whose handler ${name} is stalled after an hour of failures`, async () => {
    const { stalls, log } = stallLog();
    const { clock, publish, seen } = deploy({ entry: { later: true }, isPushed, log, handler: () => fail });
    publish('a', { originPublishTime: new Date(clock.now() - 5 * HOUR).toISOString() });
    await clock.advance(59 * MINUTE);
    assert.deepEqual(stalls, []);
    await clock.advance(15 * MINUTE);
    assert.deepEqual([stalls[0]?.work, stalls[0]?.error], ['message', 'Down.']);
    await clock.advance(11 * HOUR);
    assert.equal(seen.deadLetters, 0);
  });

for (const [delay, readyMs, slackMs] of [
  ['5s', 2 * MINUTE, MINUTE],
  ['30m', 20 * HOUR, 31 * MINUTE],
])
  test(`a handler that polls every ${delay} is prompt, and is not reported as stalled`, async () => {
    const { stalls, log } = stallLog();
    let isDone = false;
    const handler = (clock) => () =>
      clock.monotonic() < readyMs ? retry(new Error('Not ready.'), delay) : void (isDone = true);
    const { clock, publish } = deploy({ entry: { later: true }, isPushed: false, log, handler });
    publish('a');
    await clock.advance(readyMs + slackMs);
    assert.deepEqual([isDone, stalls], [true, []]);
  });

test('failing messages leave the slots of a pulled subscriber to healthy messages', async () => {
  const waitsMs = [];
  const handler = (clock) => (message) => {
    if (message.text() === 'bad') throw new Error('The template is broken.');
    waitsMs.push(clock.now() - message.publishTime.getTime());
  };
  const { clock, publish } = deploy({ entry: {}, isPushed: false, options: { concurrency: 2 }, handler });
  for (let minute = 0; minute < 120; minute += 1) {
    for (const text of ['bad', 'good']) publish(text);
    await clock.advance(MINUTE);
  }
  assert.deepEqual([waitsMs.length, waitsMs.filter((waitMs) => waitMs > 5_000)], [120, []]);
});

const SCHEDULE = { retry: { after: ['1m', '1m'] } };

for (const [name, route] of Object.entries({
  'a retry schedule': { entry: SCHEDULE, runs: 3 },
  'the inbox': { entry: { ...SCHEDULE, inbox: true }, runs: 3 },
  'a batch': { entry: SCHEDULE, options: { batch: { maxMessages: 1, maxWait: '1s' } }, runs: 3 },
  'a stream': { entry: { inOrder: true }, runs: 15 },
}))
  test(`with ${name}, a handler's own error uses an attempt even if the library has the same code`, async () => {
    const codes = Object.keys(TRANSIENT_CODES);
    const runs = Object.fromEntries(codes.map((code) => [code, 0]));
    const handler = () => (input) => {
      const code = [input].flat()[0].text();
      runs[code] += 1;
      throw new TransientError(code, 'The partner is busy.');
    };
    const { clock, publish, seen, readStream } = deploy({ ...route, isPushed: false, handler });
    for (const code of codes) publish(code, route.entry.inOrder && { sequenceKey: code, sequence: '1' });
    await clock.advance(10 * MINUTE);
    const wrongCounts = Object.entries(runs).filter(([, count]) => count !== route.runs);
    const streams = await Promise.all(codes.map(readStream));
    const blockedCount = streams.filter(({ state }) => state?.blocked).length;
    assert.deepEqual([wrongCounts, seen.deadLetters + blockedCount], [[], codes.length]);
  });

test("a library's error that passes through a handler uses no attempt", async () => {
  const errors = Array.from({ length: 5 }, () => storeUnavailable('down'));
  assert.ok(errors[0] instanceof TransientError);
  const handler = () => () => errors.length > 0 && retry(errors.pop(), '1m');
  const { clock, publish, seen } = deploy({ entry: SCHEDULE, isPushed: false, handler });
  publish('a');
  await clock.advance(10 * MINUTE);
  assert.deepEqual([errors, seen.deadLetters], [[], 0]);
});

/** Publishes the message `bad`, and another message every ten minutes. */
async function proxyFor(hours: number, respond, instances = 1) {
  const { stalls, log } = stallLog();
  const deployment = deployProxy({ entry: { once: true, ...SCHEDULE }, log, respond, instances });
  deployment.publish('bad');
  for (let index = 0; index < 6 * hours; index += 1) {
    deployment.publish(`good ${index}`);
    await deployment.clock.advance(10 * MINUTE);
  }
  return { ...deployment, stalls };
}

for (const instances of [1, 3])
  test(`a proxy with ${instances} instances dead-letters a message that gets 503 while others succeed`, async () => {
    const { seen, accepted } = await proxyFor(6, ({ text }) => (text === 'bad' ? 503 : 204), instances);
    assert.deepEqual([seen.deadLetters, accepted.length], [1, 36]);
  });

test('the proxy counts no 503 of an outage that follows successes, and reports it after an hour', async () => {
  const { seen, calls, stalls } = await proxyFor(3, ({ atMs }) => (atMs < 15 * MINUTE ? 204 : 503));
  const attempts = new Set(calls.map(({ deliveryAttempt }) => deliveryAttempt));
  assert.deepEqual([seen.deadLetters, [...attempts], stalls[0]?.code], [0, [1], 'ENDPOINT_UNAVAILABLE']);
});

test("the proxy reports an hour of an endpoint's 500, and delivers within ten minutes of a recovery", async () => {
  for (const status of [500, 503]) {
    const { stalls, log } = stallLog();
    const respond = ({ atMs }) => (atMs < 11 * HOUR ? status : 204);
    const { clock, publish, accepted } = deployProxy({ entry: { once: true, later: true }, log, respond });
    publish('a');
    await clock.advance(80 * MINUTE);
    assert.equal(stalls[0]?.work, 'message');
    await clock.advance(11 * HOUR + 11 * MINUTE - clock.monotonic());
    assert.equal(accepted.length, 1, String(status));
  }
});

test('the proxy never counts a 429, and reports its message as stalled', async () => {
  const { seen, stalls } = await proxyFor(2, ({ text }) => (text === 'bad' ? 429 : 204));
  assert.deepEqual([seen.deadLetters, stalls[0]?.work], [0, 'message']);
});

test('the proxy dead-letters nothing while a dependency that most messages need is down', async () => {
  const entry = { once: true, retry: { after: ['1m', '5m'] } };
  const respond = ({ text, atMs }) => (text === 'ignored' || atMs > 30 * MINUTE ? 204 : 503);
  const { clock, publish, seen, accepted } = deployProxy({ entry, log: silent, respond });
  for (let minute = 0; minute < 20; minute += 1) {
    for (const text of ['order', 'order', 'ignored']) publish(text);
    await clock.advance(MINUTE);
  }
  await clock.advance(30 * MINUTE);
  assert.deepEqual([seen.deadLetters, accepted.length], [0, 60]);
});

test('the proxy never counts a 503 with Retry-After', async () => {
  const busy = { kind: 'response', status: 503, retryAfter: '10' };
  const { seen, stalls } = await proxyFor(2, ({ text }) => (text === 'bad' ? busy : 204));
  assert.deepEqual([seen.deadLetters, stalls[0]?.work], [0, 'message']);
});
