/** `pubsub-guarantees/policies/redis`: the Redis store of `throttle`. */
export { redisThrottle, type RedisThrottleOptions } from './throttle/redis.ts';
