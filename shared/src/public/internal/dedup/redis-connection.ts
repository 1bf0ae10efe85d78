export * from '../../../dedup/redis/connection.ts';
