/** The store of `once` with its client: Firestore's, which the function shares, or one of its own for Redis or Postgres. */
import type { Firestore } from '@google-cloud/firestore';
import type { Log } from 'pubsub-guarantees/internal';
import type { ClaimStore } from 'pubsub-guarantees/dedup';
import { redisNames } from 'pubsub-guarantees/internal/environment';
import type { Config, DedupConfig } from './config.ts';
import { claimCall } from './limits.ts';

export type Claims = Readonly<{ claims: ClaimStore; evictionPolicy?: Promise<string | undefined> }>;

export async function claimStore(
  config: Config,
  dedup: DedupConfig,
  firestore: () => Promise<Firestore>,
  log: Log,
): Promise<Claims> {
  if (dedup.postgres !== undefined) {
    const { claimsInPostgres } = await import('./postgres-clients.ts');
    return { claims: claimsInPostgres(dedup.postgres, claimCall(dedup.lease), log) };
  }
  if (dedup.redisUrl === undefined) {
    const { firestoreClaims } = await import('pubsub-guarantees/internal/dedup/firestore');
    return {
      claims: firestoreClaims(await firestore(), {
        collection: `${config.firestore.collectionPrefix}-claims`,
        callTimeout: claimCall(dedup.lease),
      }),
    };
  }
  const [{ Redis }, { evictionPolicy, redisClaims, redisTls }] = await Promise.all([
    import('ioredis'),
    import('pubsub-guarantees/internal/dedup/redis'),
  ]);
  const redis = new Redis(dedup.redisUrl, {
    enableOfflineQueue: false,
    maxRetriesPerRequest: 1,
    ...redisTls(dedup.redisUrl),
  });
  // Without a listener a lost connection would end the process; the store answers each call with its own error.
  redis.on('error', (error: Error) => log.warn('Redis is not reachable', { error: error.message }));
  // Asked once it answers: a Redis that is down must not keep the function from starting.
  const policy = new Promise<string | undefined>((resolve) => {
    redis.once('ready', () => resolve(evictionPolicy(redis)));
  });
  const { prefix, marker } = redisNames({
    REDIS_PREFIX: dedup.redisPrefix,
    COLLECTION_PREFIX: config.firestore.collectionPrefix,
  });
  // The marker goes with a flush as the records do, which is how the doctor learns of one. No delivery depends on it.
  redis.on('ready', () => void redis.set(marker, new Date().toISOString(), 'NX').catch(() => undefined));
  return {
    claims: redisClaims(redis, {
      prefix,
      callTimeout: claimCall(dedup.lease),
    }),
    evictionPolicy: policy,
  };
}
