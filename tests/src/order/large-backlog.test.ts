/** Tests the limit on sequence numbers, and the costs of streams that keep a backlog. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ack } from '#shared/core/outcome.ts';
import { bench, kindOf } from './bench.ts';

const TOO_FAR = 'deadLetter SEQUENCE_TOO_FAR_AHEAD';

for (const [stream, numbers, last] of [
  ['a started stream', [1, 3, 4, 5], 1],
  ['a stream that waits for number 1', [3, 4, 5], 0],
] as const) {
  test(`each held message raises the default limit of ${stream} by one`, async () => {
    const { deliver } = bench().worker();
    for (const number of numbers) await deliver(number);
    const rejected = await deliver(last + 100_004);
    assert.equal(kindOf(rejected), TOO_FAR);
    assert.match(rejected.error.message, /100000, plus 3 for the held messages/);
    assert.equal(kindOf(await deliver(last + 100_003)), 'ack held');
    assert.equal(kindOf(await deliver(last + 100_004)), 'ack held');
  });
}

test('held messages do not raise an explicit maxAhead', async () => {
  const { deliver } = bench({ maxAhead: 100_000 }).worker();
  for (const number of [2, 3, 100_000]) assert.equal(kindOf(await deliver(number)), 'ack held');
  assert.equal(kindOf(await deliver(100_001)), TOO_FAR);
});

/** Returns how often the gap pass lists a stuck stream in the three hours after its gap is two hours old. */
async function listingsOfOldGap(options) {
  const { clock, worker } = bench(options);
  let listings = 0;
  const wrap = (store) => ({
    ...store,
    async list(consumer, query) {
      const page = await store.list(consumer, query);
      if (query.state === 'waiting' && query.forMs > 0) listings += page.streams.length;
      return page;
    },
  });
  const { deliver, sweep } = worker({ wrap, handler: async () => ack() });
  for (const number of [5, 7]) await deliver(number);
  await clock.advance(7_200_000);
  for (let minute = 0; minute < 180; minute += 1) {
    await clock.until(sweep());
    await clock.advance(60_000);
  }
  return listings;
}

test('a sweep that only starts streams lists an old gap once an hour', async () => {
  assert.equal(await listingsOfOldGap({ start: 5 }), 3);
});

test('a sweep that repairs gaps lists an old gap every time', async () => {
  const repair = { republish: async () => [] };
  assert.equal(await listingsOfOldGap({ start: 5, gap: { repair } }), 180);
});

test('a sweep lists old gaps again after it has failed to start a stream', async () => {
  const { clock, worker, runs } = bench();
  await worker().deliver(500);
  await clock.advance(86_400_000);
  const faults = { 'held 1': { kind: 'refused' } };
  const { sweep } = worker({ options: { start: 'lowest' }, faults });
  assert.equal((await clock.until(sweep())).failed, 1);
  await clock.until(sweep());
  assert.deepEqual(runs, ['500:a']);
});

test('a sweep starts an old stream as soon as its counter exists', async () => {
  const { clock, worker, runs } = bench();
  await worker().deliver(500);
  await clock.advance(86_400_000);
  const counters = [undefined, { next: 501, epoch: 'e' }];
  const { sweep } = worker({ options: { start: { read: async () => counters.shift() } } });
  for (let count = 0; count < 3; count += 1) await clock.until(sweep());
  assert.deepEqual(runs, ['500:a']);
});
