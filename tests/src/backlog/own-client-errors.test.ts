import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Redis } from 'ioredis';
import { freePort } from 'pubsub-guarantees-emulator';
import { isOutage } from '#shared/core/errors.ts';

test("the error of a handler's ioredis client that cannot connect is an outage", async (t) => {
  const redis = new Redis({ host: '127.0.0.1', port: await freePort(), maxRetriesPerRequest: 1 });
  t.after(() => redis.disconnect());
  const error = await redis
    .on('error', () => {})
    .get('key')
    .catch((thrown) => thrown);
  assert.equal(isOutage(new Error('Could not read the cart.', { cause: error })), true);
});
