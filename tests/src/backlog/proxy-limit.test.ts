import assert from 'node:assert/strict';
import { test } from 'node:test';
import { sleep } from '#shared/core/clock.ts';
import { byDepth, SEED } from '#shared/fixtures/depth.ts';
import { randomFrom } from '#shared/testing/engine/random.ts';
import { deployProxy } from './proxy.ts';
import { drainToSmallEndpoint } from './small-endpoint.ts';

const NO_FAULTS = { missing: 0, deadLetters: 0, outOfOrder: 0 };
const FIXED = { env: { CONCURRENCY: '80' } };
const ONE_WORKER = { count: 300, workers: 1, workMs: 5_000, maxMinutes: 75 };
const THREE_RETRIES = { once: true, retry: { after: ['10s', '1m', '5m'] } };

/** The manual requires an endpoint to manage two calls per instance within the timeout. */
function drawBacklog(seed) {
  const random = randomFrom(seed);
  const [workers, instances] = [random.pick([1, 2, 4, 8, 32]), random.pick([1, 2, 3, 10])];
  const timeoutS = random.pick([10, 30, 60, 310]);
  const maxWorkMs = (timeoutS * 1_000) / Math.max(Math.ceil((2 * instances) / workers), 2);
  const workMs = Math.floor(maxWorkMs * random.pick([0.02, 0.1, 0.3, 0.6, 1]));
  const count = 20 + random.upTo(byDepth(100, 380));
  return {
    seed,
    workers,
    instances,
    timeoutS,
    workMs,
    count,
    streams: random.pick([0, 0, 5, 100]),
    isPushed: random.chance(0.7),
    maxMinutes: 240 + (5 * count * workMs) / 60_000,
  };
}

test('a random backlog reaches a small endpoint, and is slowed only after a timeout', async (t) => {
  const counts = { flooded: 0, healthy: 0 };
  for (let seed = SEED; seed < SEED + byDepth(6, 100); seed += 1) {
    const backlog = drawBacklog(seed);
    const { faults, timeouts, calls } = await drainToSmallEndpoint(backlog);
    assert.deepEqual(faults, NO_FAULTS, JSON.stringify({ faults, backlog }));
    counts[timeouts > 0 ? 'flooded' : 'healthy'] += 1;
    if (timeouts === 0) assert.deepEqual(calls, (await drainToSmallEndpoint({ ...backlog, ...FIXED })).calls);
  }
  t.diagnostic(JSON.stringify(counts));
  assert.ok(counts.flooded > 0 && counts.healthy > 0);
});

for (const { name, maxRuns, ...options } of [
  { name: 'one instance', maxRuns: 420 },
  { name: 'ten instances with three retries', maxRuns: 650, instances: 10, entry: THREE_RETRIES },
  { name: 'ten instances with streams', maxRuns: 450, instances: 10, streams: 100 },
].slice(0, byDepth(1, 3)))
  test(`one worker runs 300 messages at most ${maxRuns} times for ${name}`, async (t) => {
    const { faults, runs, minutes } = await drainToSmallEndpoint({ ...ONE_WORKER, ...options });
    t.diagnostic(`${runs} runs in ${minutes} minutes`);
    assert.deepEqual(faults, NO_FAULTS);
    assert.ok(runs <= maxRuns, `${runs} runs`);
  });

test('the limit recovers after an outage of a slow endpoint that skips some messages at once', async () => {
  const { publish, clock, accepted } = deployProxy({
    slots: 80,
    respond: ({ text, atMs }) =>
      atMs < 360_000 ? 'timeout' : sleep(clock, text % 10 === 0 ? 50 : 120_000).then(() => 204),
  });
  for (let index = 0; index < 200; index += 1) clock.after(index * 7_000, () => publish(`${index}`));
  await clock.advance(1_600_000);
  const prompt = accepted.filter(({ text, atMs }) => text >= 180 && atMs - text * 7_000 < 60_000);
  assert.equal(prompt.length, 20);
});

/** Resolves with a proxy whose limit is one call, which a hanging first try has taken. */
async function deployFullProxy(options) {
  const proxy = deployProxy({ respond: ({ text }) => (text === 'good' ? 204 : 'timeout'), ...options });
  for (let index = 0; index < 4; index += 1) proxy.publish('hangs');
  await proxy.clock.advance(311_000);
  proxy.publish('takes the room');
  await proxy.clock.advance(1_000);
  return proxy;
}

test('a message without room waits four seconds, and fails for free without a call', async () => {
  const failures = [];
  const note = (_text, fields) => void failures.push(fields);
  const log = { debug() {}, info() {}, warn: note, error: note };
  const { publish, clock, accepted } = await deployFullProxy({ log });
  publish('good');
  await clock.advance(3_900);
  assert.equal(failures.length, 4);
  await clock.advance(1_000);
  assert.deepEqual([failures[4].code, accepted], ['ENDPOINT_UNAVAILABLE', []]);
  assert.match(failures[4].error, /CONCURRENCY times maxInstances/);
  await clock.advance(1_200_000);
  assert.deepEqual([accepted.length, accepted[0].deliveryAttempt], [1, 1]);
});

for (const [name, options, ageDays] of [
  ['CONCURRENCY turns the limit off', FIXED, 0],
  ['a message that is too old for free failures skips the limit', {}, 7.5],
  [
    'a message that would expire while it waits skips the limit',
    { entry: { later: true, expire: { after: '1h' } } },
    0.04,
  ],
])
  test(name, async () => {
    const { publish, clock, accepted } = await deployFullProxy(options);
    publish('good', { originPublishTime: new Date(clock.now() - ageDays * 86_400_000).toISOString() });
    await clock.advance(1_000);
    assert.equal(accepted.length, 1);
  });

test('messages that get 429 together return at different times', async () => {
  const { publish, clock, calls } = deployProxy({ respond: () => 429 });
  const originPublishTime = new Date(clock.now() - 4_000_000).toISOString();
  for (let index = 0; index < 30; index += 1) publish(`${index}`, { originPublishTime });
  await clock.advance(650_000);
  const seconds = calls.slice(30).map(({ atMs }) => Math.round(atMs / 1_000));
  assert.equal(seconds.length, 30);
  assert.ok(seconds[0] >= 360 && seconds[0] < 410 && seconds.at(-1) > 550, seconds.join());
});
