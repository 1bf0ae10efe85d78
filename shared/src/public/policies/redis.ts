export * from '../../policies/redis.ts';
