/** Reads claims, throttle records and server status from Redis. It never writes. */
import { type Clock, systemClock } from '../../core/clock.ts';
import { createClaimTimeBudget } from '../../dedup/claim-budget.ts';
import { redisCalls } from '../../dedup/redis/calls.ts';
import { connectRedis } from '../../dedup/redis/connection.ts';
import { readInfo } from '../../dedup/redis/info.ts';
import { fingerprintOf, recordKey } from '../../dedup/redis/records.ts';
import { INSPECT_SCRIPT } from '../../dedup/redis/scripts.ts';
import { redisThrottleWithTime, throttlePrefixOf } from '../../policies/throttle/redis.ts';
import type { DescribedFunction } from '../core/description.ts';
import {
  CLAIM_READ_TIMEOUT_MS,
  type RedisState,
  type ObservedClaim,
  unrecognisedRecordError,
} from '../core/deployment.ts';

export function openRedis(url: string, clock: Clock) {
  // Each call reports a lost connection by itself.
  const connection = connectRedis(url, {
    callTimeout: `${CLAIM_READ_TIMEOUT_MS}ms`,
    clock,
    onError: () => undefined,
  });
  return {
    async claim({ settings }: DescribedFunction, key: string): Promise<ObservedClaim | undefined> {
      const { callScript } = redisCalls(await connection.client(), clock, CLAIM_READ_TIMEOUT_MS);
      const reply = await callScript(INSPECT_SCRIPT, [], recordKey(settings.redis.prefix, key), '');
      const [recordKind, firstField = '', secondField = '', thirdField = ''] = (
        reply as readonly unknown[]
      ).map(String);
      if (recordKind === 'absent') return undefined;
      if (recordKind === 'unrecognised') throw unrecognisedRecordError(firstField);
      const times = { leftMs: Number(firstField), readMs: systemClock().now() };
      if (recordKind === 'claimed')
        return { state: 'claimed', ...times, owner: secondField, fencingToken: thirdField };
      const fingerprint = recordKind === 'packed' ? fingerprintOf(secondField) : secondField;
      return { state: 'done', ...times, fingerprint, messageId: thirdField };
    },
    async throttle(collectionPrefix: string, id: string) {
      const options = { prefix: throttlePrefixOf(collectionPrefix), clock };
      // Under the local stack, the record has the stack's time instead of the server's.
      return redisThrottleWithTime(await connection.client(), options, () => clock.now()).read(id);
    },
    async state({ settings }: DescribedFunction): Promise<RedisState> {
      const redis = await connection.client();
      const withinTimeout = createClaimTimeBudget(clock, CLAIM_READ_TIMEOUT_MS, 'Redis');
      const [info, markerValue] = await withinTimeout(() =>
        Promise.all([readInfo(redis, 'default'), redis.get(settings.redis.marker)]),
      );
      return {
        info,
        markedAtMs: markerValue === null ? undefined : Date.parse(markerValue),
      };
    },
    close: async (): Promise<void> => connection.close(),
  };
}
