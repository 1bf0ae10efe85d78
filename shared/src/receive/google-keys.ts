/**
 * Caches Google's signing keys. The cached keys are replaced only after new keys have been fetched, so an outage does
 * not invalidate good tokens.
 *
 * All tokens share one fetch at a time, and failed fetches are retried with backoff. Expired keys stay valid for one
 * more day while no others can be fetched. After that, requests get status 503.
 */
import { type Certificates, OAuth2Client } from 'google-auth-library';

/** The PEM keys by key ID, and how long they may be cached. */
type KeyReading = Readonly<{ certificates: Certificates; maxAgeMs: number }>;

/** Fetches the keys once. Rejects if they are unavailable. */
export type KeyReader = () => Promise<KeyReading>;

/** Returns the keys for verifying a token with this key ID. Rejects if the key is unknown and the fetch fails. */
export type KeySource = (keyId: string) => Promise<Certificates>;

const READ_TIMEOUT_MS = 10_000;
/** Anyone can send a token with an unknown key ID, so such tokens cause at most one fetch a minute. */
const REREAD_MS = 60_000;
const FIRST_PAUSE_MS = 1_000;
const LONGEST_PAUSE_MS = 60_000;
/** Long enough to survive an outage, but a revoked key must not stay valid forever. */
const STALE_MS = 86_400_000;

/** Reads Google's own keys. `address` is for tests; default: Google's. */
export function googleKeys(address?: string): KeyReader {
  return async () => {
    // Each fetch uses a new client, because a client has its own cache.
    const client = new OAuth2Client({
      // The timeout covers the client's own retries too.
      transporterOptions: { signal: AbortSignal.timeout(READ_TIMEOUT_MS) },
      ...(address !== undefined && { endpoints: { oauth2FederatedSignonPemCertsUrl: address } }),
    });
    const { certs, res } = await client.getFederatedSignonCertsAsync();
    const maxAge = /max-age=(\d{1,9})/.exec(res?.headers.get('cache-control') ?? '')?.[1];
    return { certificates: certs, maxAgeMs: Number(maxAge ?? 0) * 1_000 };
  };
}

type Kept = Readonly<{ certificates: Certificates; readAt: number; freshUntil: number }>;

/** `monotonic` is in milliseconds. */
export function keptKeys(read: KeyReader, monotonic: () => number): KeySource {
  let kept: Kept | undefined;
  let reading: Promise<Kept> | undefined;
  let failures = 0;
  let pausedUntil = -Infinity;

  const readOnce = async (): Promise<Kept> => {
    try {
      const { certificates, maxAgeMs } = await read();
      const readAt = monotonic();
      failures = 0;
      kept = { certificates, readAt, freshUntil: readAt + maxAgeMs };
      return kept;
    } catch (error) {
      pausedUntil = monotonic() + Math.min(FIRST_PAUSE_MS * 2 ** failures, LONGEST_PAUSE_MS);
      failures += 1;
      throw error;
    } finally {
      reading = undefined;
    }
  };
  const refreshed = (): Promise<Kept> => {
    if (reading !== undefined) return reading;
    if (monotonic() < pausedUntil)
      return Promise.reject(new Error('The previous fetch failed a moment ago.'));
    reading = readOnce();
    return reading;
  };
  return async (keyId) => {
    const now = monotonic();
    if (kept === undefined || now >= kept.freshUntil + STALE_MS) return (await refreshed()).certificates;
    const { certificates, readAt, freshUntil } = kept;
    if (!Object.hasOwn(certificates, keyId)) {
      // A new key is fetched when its first token arrives.
      return now - readAt < REREAD_MS && failures === 0 ? certificates : (await refreshed()).certificates;
    }
    if (now < freshUntil) return certificates;
    return refreshed().then(
      (fresh) => fresh.certificates,
      () => certificates,
    );
  };
}
