/** Reads a consumer's claims from Firestore, Redis or Postgres. The first read loads the Redis or Postgres client. */
import type { Firestore } from '@google-cloud/firestore';
import { loadOnce } from '../../async/load-once.ts';
import type { Clock } from '../../core/clock.ts';
import { claimBudget } from '../../dedup/claim-budget.ts';
import { firestoreDocuments } from '../../dedup/firestore/documents.ts';
import { toMilliseconds } from '../../core/duration.ts';
import { type Environment, optional } from '../../environment/index.ts';
import type { DescribedFunction } from '../core/description.ts';
import {
  CALL_MS,
  notReadable,
  type ReadStores,
  type SeenClaim,
  settingOf,
  unrecognised,
} from '../core/deployment.ts';

type Closable = Readonly<{ close(): Promise<void> }>;

/** `environment` holds Desk's own variables, including `REDIS_URL` and `POSTGRES_URL`. */
export function claimReaders(environment: Environment, clock: Clock) {
  const opened: Closable[] = [];
  const connection = <Client extends Closable>(variable: string, open: (url: string) => Promise<Client>) =>
    loadOnce(async () => {
      const url = optional(environment, variable);
      if (url === undefined) throw notReadable(`Set ${variable} so that Desk can read these claims.`);
      const client = await open(url);
      opened.push(client);
      return client;
    });
  const redis = connection('REDIS_URL', async (url) =>
    (await import('./redis-claims.ts')).openRedis(url, clock),
  );
  const postgres = connection('POSTGRES_URL', async (url) =>
    (await import('./postgres-claims.ts')).openPostgres(url, clock),
  );
  return {
    of: (described: DescribedFunction, firestore: Firestore): Pick<ReadStores, 'claim' | 'redis'> => ({
      async claim(key) {
        const store = described.claims?.store ?? 'firestore';
        if (store === 'firestore') return readDocument(firestore, described, key, clock);
        return (await { redis, postgres }[store]()).claim(described, key);
      },
      redis: async () => (await redis()).state(described),
    }),
    close: () => Promise.all(opened.map((client) => client.close())),
  };
}

async function readDocument(
  firestore: Firestore,
  described: DescribedFunction,
  key: string,
  clock: Clock,
): Promise<SeenClaim | undefined> {
  const documents = firestoreDocuments(
    firestore.collection(`${described.firestore.collectionPrefix}-claims`),
    clock,
  );
  const found = await claimBudget(clock, CALL_MS, 'the read of a claim')(() => documents.read(key));
  if (found.kind === 'absent') return undefined;
  if (found.kind === 'unrecognised') throw unrecognised(found.what);
  const { sinceMs, leaseMs, nonce, ...kept } = found.record;
  const ageMs = found.readAtMs - sinceMs;
  if (kept.state === 'done') {
    return {
      ...kept,
      doneAtMs: sinceMs,
      leftMs: toMilliseconds(settingOf(described, 'DEDUP_RETENTION')) - ageMs,
    };
  }
  // The token is the revision that the claim wrote, and a renewal writes another.
  return {
    ...kept,
    leftMs: leaseMs - ageMs,
    ...(nonce === 0 && { fencingToken: documents.tokenOf(found.revision) }),
  };
}
