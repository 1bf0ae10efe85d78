/** Creates Google's clients for the demo, pointed at the local stack. `close` closes all of them. */
import { Firestore } from '@google-cloud/firestore';
import { PubSub } from '@google-cloud/pubsub';
import { Redis } from 'ioredis';
import { Pool } from 'pg';
import type { Publisher } from 'pubsub-guarantees';
import type { ClaimStore } from 'pubsub-guarantees/dedup';
import { firestoreClaims } from 'pubsub-guarantees/dedup/firestore';
import { migrateClaims, postgresClaims } from 'pubsub-guarantees/dedup/postgres';
import { redisClaims, redisTls } from 'pubsub-guarantees/dedup/redis';
import { pubsubPublisher } from 'pubsub-guarantees/publish/pubsub';

type Addresses = Readonly<{ pubsub: string; firestore: string; project: string }>;

export type Connections = Readonly<{
  /** Creates a new client on each call, because each real publisher would have its own. */
  pubsub(): PubSub;
  /** Creates the publisher for the subscribers' dead letters. */
  publisher(client: PubSub): Publisher;
  claims: ClaimStore;
  close(): Promise<void>;
}>;

type Databases = Readonly<{ redisUrl?: string | undefined; postgresUrl?: string | undefined }>;

/** Claims are stored in the stack's Firestore unless a Redis or Postgres URL is passed. */
export async function connect(
  { pubsub, firestore, project }: Addresses,
  { redisUrl, postgresUrl }: Databases,
): Promise<Connections> {
  const closers: (() => Promise<unknown>)[] = [];
  const claims =
    postgresUrl !== undefined
      ? await inPostgres(postgresUrl)
      : redisUrl !== undefined
        ? inRedis(redisUrl)
        : inFirestore();
  return {
    pubsub() {
      const client = new PubSub({ projectId: project, apiEndpoint: pubsub, emulatorMode: true });
      closers.push(() => client.close());
      return client;
    },
    publisher(client) {
      const publisher = pubsubPublisher(client);
      closers.push(() => publisher.close());
      return publisher;
    },
    claims,
    async close() {
      for (const closer of closers.splice(0).toReversed()) await closer();
    },
  };

  function inFirestore(): ClaimStore {
    const client = new Firestore({ projectId: project, host: firestore, ssl: false });
    closers.push(() => client.terminate());
    return firestoreClaims(client, { collection: 'demo-claims' });
  }

  async function inPostgres(url: string): Promise<ClaimStore> {
    const pool = new Pool({ connectionString: url });
    // Each store call reports its own error. Without a listener, a lost connection would crash the process.
    pool.on('error', () => {});
    closers.push(() => pool.end());
    await migrateClaims(pool, { schema: 'demo_claims' });
    return postgresClaims(pool, { schema: 'demo_claims' });
  }

  function inRedis(url: string): ClaimStore {
    const client = new Redis(url, { ...redisTls(url), maxRetriesPerRequest: 1 });
    // Each store call reports its own error. Without a listener, the client would print every lost connection.
    client.on('error', () => {});
    closers.push(async () => client.disconnect());
    return redisClaims(client, { prefix: 'demo:' });
  }
}
