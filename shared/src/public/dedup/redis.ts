/** `pubsub-guarantees/dedup/redis`: the current API and its deprecated aliases. */
export * from '../../dedup/redis/index.ts';
export { evictionPolicy, evictionWarning, redisClaims, type RedisClaimsOptions } from '../../legacy/redis.ts';
