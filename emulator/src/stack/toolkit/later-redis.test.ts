/**
 * Tests delayed delivery with claims in Redis. Schedules and payloads are still stored in Firestore, under the run's
 * own prefix.
 */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { laterFixture } from './later-fixture.ts';
import { hasRedisServer, type RunningRedis, startRedis } from '../redis-server.ts';
import { startToolkit, type Toolkit } from './toolkit.ts';

const found = hasRedisServer();
const options = found ? {} : { skip: 'redis-server is not on the PATH' };

let redis: RunningRedis | undefined;
let stack: Toolkit | undefined;
const { publish, pulled } = laterFixture(() => {
  assert.ok(stack !== undefined);
  return stack;
});

before(async () => {
  if (!found) return;
  redis = await startRedis();
  stack = await startToolkit({
    swept: ['delay', 'pipeline'],
    store: 'redis',
    redisUrl: redis.url,
  });
  stack.clock.freeze();
});
after(async () => {
  await stack?.close();
  await redis?.close();
});

for (const route of ['delay', 'pipeline']) {
  test(
    `${route}: with Redis claims, a large message replaces a small message with the same scheduleKey`,
    options,
    async () => {
      const data = Buffer.alloc(300_000, 0xfe);
      await publish(`${route}-in`, { attributes: { scheduleKey: 'k', delay: '60' } });
      await publish(`${route}-in`, { data, attributes: { scheduleKey: 'k', delay: '60' } });
      await stack?.clock.advance(120_000);
      const arrived = await pulled(`${route}-out-sub`);
      assert.deepEqual(
        arrived.map((each) => each.data.equals(data)),
        [true],
      );
    },
  );
}
