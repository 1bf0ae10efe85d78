/** Checks at startup that Redis is reachable. Otherwise the problem would appear later as endless retries. */
import { isPortListening } from '../child.ts';

/** Throws within two seconds if the URL is missing, invalid or unreachable. The error never shows a password. */
export async function assertRedisReachable(redisUrl: string | undefined): Promise<void> {
  if (redisUrl === undefined)
    throw new Error('--store redis needs --redis-url. Expected: redis://host:port.');
  const url = URL.canParse(redisUrl) ? new URL(redisUrl) : undefined;
  if (url === undefined || !/^rediss?:$/.test(url.protocol) || url.hostname === '') {
    // A value with an @ may contain a password.
    const value = redisUrl.includes('@') ? 'not a Redis URL' : JSON.stringify(redisUrl);
    throw new Error(
      `--redis-url is ${value}. Expected: redis://host:port or rediss://host:port, with any password percent-encoded.`,
    );
  }
  const port = Number(url.port || 6379);
  if (!(await isPortListening(port, url.hostname.replaceAll(/[[\]]/g, ''))))
    throw new Error(
      // In `user:12/34@host`, the start of the password is parsed as the port.
      url.pathname.includes('@')
        ? 'Could not connect to Redis. The password in --redis-url must be percent-encoded.'
        : `Could not connect to Redis at ${url.hostname}:${port}. Start it, or correct --redis-url.`,
    );
}
