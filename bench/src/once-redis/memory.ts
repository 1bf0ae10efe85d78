/**
 * Measures the Redis memory that one deduplication record uses. The baseline is a minimal 22-byte key with a one-byte
 * value and an expiry. For each kind of key, the benchmark empties the server, fills it and reads `used_memory`.
 */
import { setTimeout as wait } from 'node:timers/promises';
import type { Redis } from 'ioredis';
import { redisClaims } from 'pubsub-guarantees/dedup/redis';
import { deduplicating, deliverAll, freshMessages, inLanes } from './messages.ts';

export type Kept = Readonly<{ keys: number; recordBytes: number; bareBytes: number; over: number }>;

const LANES = 256;
/** The baseline keys expire after the same time as the deduplication records. */
const EXPIRY_SECONDS = 8 * 86_400;
/**
 * The poll interval and maximum number of polls while waiting for Redis's memory use to stabilise. The wait is needed
 * because Redis rehashes incrementally.
 */
const [STEADY_MS, STEADY_LIMIT] = [250, 80];

export async function keptBytes(redis: Redis, keys: number): Promise<Kept> {
  const bareBytes = await filled(redis, keys, () => {
    const numbers = Array.from({ length: keys }, (_, index) => index + 1);
    return inLanes(numbers, LANES, () => async (number) => {
      await redis.set(String(number).padStart(22, 'k'), '1', 'EX', EXPIRY_SECONDS);
    });
  });
  const recordBytes = await filled(redis, keys, () =>
    deliverAll(deduplicating(redisClaims(redis)), freshMessages(keys), LANES, 'handled'),
  );
  return { keys, recordBytes, bareBytes, over: Number((recordBytes - bareBytes).toFixed(1)) };
}

/** Bytes per key that `fill` adds to an empty server. */
async function filled(redis: Redis, keys: number, fill: () => Promise<void>): Promise<number> {
  await redis.flushall();
  const before = await steady(redis);
  await fill();
  const after = await steady(redis);
  if ((await redis.dbsize()) !== keys) throw new Error(`${await redis.dbsize()} keys instead of ${keys}`);
  return Number(((after - before) / keys).toFixed(1));
}

/** Returns the used memory once two consecutive readings differ by less than a kilobyte. Throws after 20 s. */
async function steady(redis: Redis): Promise<number> {
  let last = Number.NaN;
  for (let look = 0; look < STEADY_LIMIT; look += 1) {
    const used = Number(/used_memory:(\d+)/.exec(await redis.info('memory'))?.[1]);
    if (Math.abs(used - last) < 1_024) return used;
    last = used;
    await wait(STEADY_MS);
  }
  throw new Error('used_memory does not become steady');
}
