/**
 * Records and loads Redis records for the compatibility tests. A recording has each key's value in Latin-1 (one
 * character per byte) and its remaining time to live.
 */
import { Redis } from 'ioredis';
import { systemClock } from 'pubsub-guarantees';
import type { ClaimStore } from 'pubsub-guarantees/dedup';
import { redisClaims } from 'pubsub-guarantees/dedup/redis';
import { startRedis } from '../../../../support/redis-server.ts';
import { type Release, recordScenarios } from '../recordings.ts';
import { type Backend, DOWNTIME_MS } from '../scenario.ts';
import { claimsScenario } from '../scenarios/claims.ts';
import { openRedisThrottle, throttleScenario } from '../scenarios/flow-control.ts';
import { runOnceScenario } from '../scenarios/run-once.ts';
import { shiftTimes } from './shift-times.ts';

type Entry = Readonly<{ key: string; value: string; ttlMs: number }>;

async function readEntries(redis: Redis): Promise<Entry[]> {
  const entries: Entry[] = [];
  for (const key of (await redis.keys('*')).toSorted()) {
    const value = (await redis.getBuffer(key))?.toString('latin1') ?? '';
    entries.push({ key, value, ttlMs: await redis.pttl(key) });
  }
  return entries;
}

/**
 * Removes the fencing token, which differs between runs. It is the second word of a text record, or bytes 1 and 2 of a
 * packed record.
 */
function omitToken(value: string): string {
  return value.startsWith('2') ? value.replace(/ \d+/, '') : value.slice(0, 1) + value.slice(3);
}

const isThrottleKey = (key: string): boolean => key.startsWith('ps-throttle:');

/** Replaces each time in a throttle record with its distance from the first time, which is equal in every run. */
function toRelativeTimes(value: string): string {
  const firstMs = Number(/\d{13}/.exec(value)?.[0]);
  return value.replaceAll(/\d{13}/g, (time) => `+${Number(time) - firstMs}`);
}

export function redisBackend(): Backend<{ claims: ClaimStore; redis: Redis }> {
  return {
    name: 'redis',
    extension: 'json',
    scenarios: [claimsScenario, runOnceScenario, throttleScenario(openRedisThrottle)],
    async open(dump) {
      const server = await startRedis();
      const redis = new Redis(server.port, '127.0.0.1');
      for (const { key, value, ttlMs } of JSON.parse(dump?.text ?? '[]') as Entry[]) {
        const shifted = dump && isThrottleKey(key) ? shiftTimes({ ...dump, text: value }) : value;
        await redis.set(key, Buffer.from(shifted, 'latin1'), 'PX', ttlMs - DOWNTIME_MS);
      }
      return {
        clock: systemClock(),
        stores: { redis, claims: redisClaims(redis, { callTimeout: '60s' }) },
        dump: async () => JSON.stringify(await readEntries(redis)),
        // A Redis record has no field names, so its bytes are returned as the field `v`. The test compares that field
        // by value, and other fields only by type.
        async records() {
          const entries = await readEntries(redis);
          return Object.fromEntries(
            entries.map(({ key, value }) => [
              key,
              { v: isThrottleKey(key) ? toRelativeTimes(value) : omitToken(value) },
            ]),
          );
        },
        async close() {
          redis.disconnect();
          await server.close();
        },
      };
    },
  };
}

export const recordRedis = (release: Release): Promise<void> => recordScenarios(release, redisBackend());
