import { hasRedisServer, type RunningRedis, startRedis } from '../../../emulator/src/stack/redis-server.ts';

/** Prints a notice and returns undefined if redis-server is not on the PATH. */
export async function startRedisIfInstalled(
  print: (line: string) => void,
): Promise<RunningRedis | undefined> {
  if (hasRedisServer()) return startRedis();
  print('skipped: no redis-server on the PATH');
  return undefined;
}
