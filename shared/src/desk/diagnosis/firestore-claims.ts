/** Reads a consumer's claims and throttle records from Firestore, Redis or Postgres. The first read loads the Redis or Postgres client. */
import type { Firestore } from '@google-cloud/firestore';
import { loadOnce } from '../../async/load-once.ts';
import type { Clock } from '../../core/clock.ts';
import { createClaimTimeBudget } from '../../dedup/claim-budget.ts';
import { firestoreDocuments } from '../../dedup/firestore/documents.ts';
import { toMilliseconds } from '../../core/duration.ts';
import { type Environment, optional } from '../../environment/index.ts';
import { firestoreThrottle } from '../../policies/throttle/firestore.ts';
import type { DescribedFunction } from '../core/description.ts';
import {
  CLAIM_READ_TIMEOUT_MS,
  notReadableError,
  type ReadStores,
  type ObservedClaim,
  unrecognisedRecordError,
} from '../core/deployment.ts';

type Closable = Readonly<{ close(): Promise<void> }>;

/** `environment` holds Desk's own variables, including `REDIS_URL` and `POSTGRES_URL`. */
export function createClaimReaders(environment: Environment, clock: Clock) {
  const openClients: Closable[] = [];
  const lazyConnection = <Client extends Closable>(
    variable: string,
    open: (url: string) => Promise<Client>,
  ) =>
    loadOnce(async () => {
      const url = optional(environment, variable);
      if (url === undefined) throw notReadableError(`Set ${variable} so that Desk can read these claims.`);
      const client = await open(url);
      openClients.push(client);
      return client;
    });
  const redis = lazyConnection('REDIS_URL', async (url) =>
    (await import('./redis-claims.ts')).openRedis(url, clock),
  );
  const postgres = lazyConnection('POSTGRES_URL', async (url) =>
    (await import('./postgres-claims.ts')).openPostgres(url, clock),
  );
  return {
    of: (
      consumerConfig: DescribedFunction,
      firestore: Firestore,
    ): Pick<ReadStores, 'claim' | 'throttle' | 'redis'> => ({
      async claim(key) {
        const store = consumerConfig.claims?.store ?? 'firestore';
        if (store === 'firestore') return readFirestoreClaim(firestore, consumerConfig, key, clock);
        return (await { redis, postgres }[store]()).claim(consumerConfig, key);
      },
      throttle: {
        async read(id) {
          const prefix = consumerConfig.firestore.collectionPrefix;
          return consumerConfig.throttle?.store === 'redis'
            ? (await redis()).throttle(prefix, id)
            : firestoreThrottle(firestore, { collection: `${prefix}-claims`, clock }).read(id);
        },
      },
      redis: async () => (await redis()).state(consumerConfig),
    }),
    close: () => Promise.all(openClients.map((client) => client.close())),
  };
}

async function readFirestoreClaim(
  firestore: Firestore,
  consumerConfig: DescribedFunction,
  key: string,
  clock: Clock,
): Promise<ObservedClaim | undefined> {
  const documents = firestoreDocuments(
    firestore.collection(`${consumerConfig.firestore.collectionPrefix}-claims`),
    clock,
  );
  const document = await createClaimTimeBudget(
    clock,
    CLAIM_READ_TIMEOUT_MS,
    'the read of a claim',
  )(() => documents.read(key));
  if (document.kind === 'absent') return undefined;
  if (document.kind === 'unrecognised') throw unrecognisedRecordError(document.what);
  const { sinceMs, leaseMs, nonce, ...claimFields } = document.record;
  const ageMs = document.readAtMs - sinceMs;
  if (claimFields.state === 'done') {
    return {
      ...claimFields,
      doneAtMs: sinceMs,
      leftMs: toMilliseconds(consumerConfig.settings.dedup.retention) - ageMs,
    };
  }
  // The token is the revision that the claim wrote, and a renewal writes another.
  return {
    ...claimFields,
    leftMs: leaseMs - ageMs,
    ...(nonce === 0 && { fencingToken: documents.tokenOf(document.revision) }),
  };
}
