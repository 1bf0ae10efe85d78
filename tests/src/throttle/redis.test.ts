/** Tests the throttle's Lua script on a real Redis server. */
import assert from 'node:assert/strict';
import { after, describe, test } from 'node:test';
import fc from 'fast-check';
import { Redis } from 'ioredis';
import { throttleStoreContract } from '#shared/contracts/throttle/store.ts';
import { redisThrottle, redisThrottleWithTime } from '#shared/policies/throttle/redis.ts';
import { decideStarts, type ThrottleRecord } from '#shared/policies/throttle/rule.ts';
import { SEED } from '#shared/fixtures/depth.ts';
import { needsRedis, startRedis } from '../support/redis-server.ts';

const HOURLY = { intervalMs: 3_600_000, burst: 1 };
const options = { callTimeout: '60s' } as const;

const offsetMs = fc.oneof(
  fc.integer({ min: -10_000, max: 200_000 }),
  fc.constantFrom(0, 1_000, 1_001, 5_000, 5_001, 6_000),
);
const calls = fc.array(
  fc.record({
    afterMs: fc.oneof(fc.nat(2), fc.nat(30_000), fc.constantFrom(1_000, 5_000)),
    rate: fc.oneof(
      { weight: 8, arbitrary: fc.constant({ intervalMs: 1_000, burst: 1 }) },
      {
        weight: 2,
        arbitrary: fc.record({
          intervalMs: fc.constantFrom(1_000 / 3, 60_000),
          burst: fc.constantFrom(1, 4),
        }),
      },
    ),
    requests: fc.array(fc.record({ slotInMs: offsetMs, timeLeftMs: offsetMs }, { requiredKeys: [] }), {
      minLength: 1,
    }),
  }),
  { minLength: 5 },
);

describe('redisThrottle', needsRedis, async () => {
  const server = await startRedis();
  const redis = new Redis(server.port, '127.0.0.1');
  after(async () => {
    redis.disconnect();
    await server.close();
  });

  throttleStoreContract('Redis', () => redisThrottle(redis, options));

  test('the script makes the same decisions as the pure function', async () => {
    const property = fc.asyncProperty(calls, async (steps) => {
      const id = crypto.randomUUID();
      let nowMs = Date.UTC(2030, 0);
      let record: ThrottleRecord | undefined;
      const store = redisThrottleWithTime(redis, options, () => nowMs);
      for (const { afterMs, rate, requests: drawn } of steps) {
        nowMs += afterMs;
        const requests = [];
        for (const { slotInMs, timeLeftMs } of drawn)
          requests.push({ slotMs: slotInMs === undefined ? undefined : nowMs + slotInMs, timeLeftMs });
        const expected = decideStarts(record, nowMs, rate, requests);
        record = expected.record ?? record;
        assert.deepEqual(await store.take(id, rate, requests), { grants: expected.grants, nowMs });
        assert.deepEqual((await store.read(id)).record, record);
      }
    });
    await fc.assert(property, { seed: SEED, numRuns: 200 });
  });

  test('a record expires a day after its line ends', async () => {
    await redisThrottle(redis, options).take('expiring', HOURLY, [{}, {}]);
    assert.equal(Math.round((await redis.pttl('ps-throttle:expiring')) / 3_600_000), 26);
  });

  test('a value in an unknown format is reported and not replaced', async () => {
    await Promise.all([redis.set('ps-throttle:newer', '2 1 1 1'), redis.hset('ps-throttle:hash', 'a', 'b')]);
    for (const id of ['newer', 'hash'])
      await assert.rejects(
        redisThrottle(redis, options).take(id, HOURLY, [{}]),
        /is not a throttle record of format 1/,
      );
    assert.deepEqual(
      [await redis.get('ps-throttle:newer'), await redis.type('ps-throttle:hash')],
      ['2 1 1 1', 'hash'],
    );
  });
});
