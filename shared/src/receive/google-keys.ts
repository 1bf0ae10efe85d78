/**
 * Caches Google's signing keys. The cached keys are replaced only after new keys have been fetched, so an outage does
 * not invalidate good tokens.
 *
 * All tokens share one fetch at a time, and failed fetches are retried with backoff. Expired keys stay valid for one
 * more day while no others can be fetched. After that, requests get status 503.
 */
import { type Certificates, OAuth2Client } from 'google-auth-library';

/** The PEM keys by key ID, and how long they may be cached. */
type FetchedKeys = Readonly<{ certificates: Certificates; maxAgeMs: number }>;

/** Fetches the keys once. Rejects if they are unavailable. */
export type KeyReader = () => Promise<FetchedKeys>;

/** Returns the keys for verifying a token with this key ID. Rejects if the key is unknown and the fetch fails. */
export type KeySource = (keyId: string) => Promise<Certificates>;

const READ_TIMEOUT_MS = 10_000;
/** Anyone can send a token with an unknown key ID, so such tokens cause at most one fetch a minute. */
const MIN_REFETCH_INTERVAL_MS = 60_000;
const MIN_BACKOFF_MS = 1_000;
const MAX_BACKOFF_MS = 60_000;
/** Long enough to survive an outage, but a revoked key must not stay valid forever. */
const MAX_STALE_MS = 86_400_000;

/** Reads Google's own keys. `keysUrl` is for tests; default: Google's. */
export function googleKeys(keysUrl?: string): KeyReader {
  return async () => {
    // Each fetch uses a new client, because a client has its own cache.
    const client = new OAuth2Client({
      // The timeout covers the client's own retries too.
      transporterOptions: { signal: AbortSignal.timeout(READ_TIMEOUT_MS) },
      ...(keysUrl !== undefined && { endpoints: { oauth2FederatedSignonPemCertsUrl: keysUrl } }),
    });
    const { certs, res } = await client.getFederatedSignonCertsAsync();
    const maxAge = /max-age=(\d{1,9})/.exec(res?.headers.get('cache-control') ?? '')?.[1];
    return { certificates: certs, maxAgeMs: Number(maxAge ?? 0) * 1_000 };
  };
}

type CachedKeys = Readonly<{ certificates: Certificates; readAt: number; freshUntil: number }>;

/** `monotonic` is in milliseconds. */
export function createKeyCache(readKeys: KeyReader, monotonic: () => number): KeySource {
  let cachedKeys: CachedKeys | undefined;
  let pendingFetch: Promise<CachedKeys> | undefined;
  let failureCount = 0;
  let backoffUntil = -Infinity;

  const fetchAndCache = async (): Promise<CachedKeys> => {
    try {
      const { certificates, maxAgeMs } = await readKeys();
      const readAt = monotonic();
      failureCount = 0;
      cachedKeys = { certificates, readAt, freshUntil: readAt + maxAgeMs };
      return cachedKeys;
    } catch (error) {
      backoffUntil = monotonic() + Math.min(MIN_BACKOFF_MS * 2 ** failureCount, MAX_BACKOFF_MS);
      failureCount += 1;
      throw error;
    } finally {
      pendingFetch = undefined;
    }
  };
  const refreshKeys = (): Promise<CachedKeys> => {
    if (pendingFetch !== undefined) return pendingFetch;
    if (monotonic() < backoffUntil)
      return Promise.reject(new Error('The previous fetch failed a moment ago.'));
    pendingFetch = fetchAndCache();
    return pendingFetch;
  };
  return async (keyId) => {
    const now = monotonic();
    if (cachedKeys === undefined || now >= cachedKeys.freshUntil + MAX_STALE_MS)
      return (await refreshKeys()).certificates;
    const { certificates, readAt, freshUntil } = cachedKeys;
    if (!Object.hasOwn(certificates, keyId)) {
      // A new key is fetched when its first token arrives.
      return now - readAt < MIN_REFETCH_INTERVAL_MS && failureCount === 0
        ? certificates
        : (await refreshKeys()).certificates;
    }
    if (now < freshUntil) return certificates;
    return refreshKeys().then(
      (freshKeys) => freshKeys.certificates,
      () => certificates,
    );
  };
}
