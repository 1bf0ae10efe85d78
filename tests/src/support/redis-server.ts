/** Starts a real Redis for a test. The code is in the emulator workspace, because `dev` also uses it. */
export { hasRedisServer, type RunningRedis, startRedis } from '../../../emulator/src/stack/redis-server.ts';
