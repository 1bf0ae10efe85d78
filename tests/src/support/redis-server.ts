/** Starts a real Redis for a test. The code is in the emulator workspace, because `dev` also uses it. */
import { hasRedisServer } from '../../../emulator/src/stack/redis-server.ts';

export { hasRedisServer, type RunningRedis, startRedis } from '../../../emulator/src/stack/redis-server.ts';

export const needsRedis = { skip: !hasRedisServer() && 'no redis-server on the PATH' };
