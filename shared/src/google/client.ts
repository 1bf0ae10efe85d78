/**
 * Keeps missing credentials from crashing the process.
 *
 * A generated Google client looks for credentials on its first call. If that fails, the call rejects, but so does a
 * second, unhandled promise (`this.initialize().catch((err) => { throw err; })`), which ends the process. The client
 * also caches the failure forever. These wrappers handle the second promise and clear the cached failure.
 */

type Startable = { initialize(): Promise<unknown> };

/** https://grpc.io/docs/guides/status-codes/ */
const UNAUTHENTICATED = 16;

const guarded = new WeakSet<object>();

/** Patches and returns the client. A second call changes nothing. */
export function guardedStart<Client extends object>(client: Client): Client {
  if (guarded.has(client) || !isStartable(client)) return client;
  guarded.add(client);
  const initialize = client.initialize.bind(client);
  return Object.assign(client, { initialize: () => observed(client, initialize()) });
}

function observed(client: Startable, stub: Promise<unknown>): Promise<unknown> {
  const shown = stub.catch((error: unknown) => {
    for (const [name, value] of Object.entries<unknown>(client)) {
      if (value === stub) Reflect.set(client, name, undefined);
    }
    // Without a code, Firestore's client retries for eight seconds, and a timeout then hides the real error.
    if (error instanceof Error && !('code' in error)) Object.assign(error, { code: UNAUTHENTICATED });
    throw error;
  });
  // Older clients call `this.initialize()` and ignore the result.
  shown.then(undefined, () => undefined);
  const rethrown = (onFailure: (error: unknown) => unknown): Promise<unknown> => {
    const next = shown.then(undefined, onFailure);
    next.then(undefined, () => undefined);
    return next;
  };
  return Object.assign(shown, { catch: rethrown });
}

const isObject = (value: unknown): value is object => typeof value === 'object' && value !== null;
const isStartable = (client: object): client is Startable =>
  typeof Reflect.get(client, 'initialize') === 'function';

/**
 * Firestore creates generated clients on demand in a private pool. If a version has no such pool, nothing is patched.
 */
export function guardedFirestore<Client extends object>(firestore: Client): Client {
  const pool: unknown = Reflect.get(firestore, '_clientPool');
  if (guarded.has(firestore) || typeof pool !== 'object' || pool === null) return firestore;
  guarded.add(firestore);
  const make: unknown = Reflect.get(pool, 'clientFactory');
  if (typeof make === 'function') {
    Reflect.set(pool, 'clientFactory', (...args: unknown[]): unknown => {
      const made: unknown = Reflect.apply(make, pool, args);
      return isObject(made) ? guardedStart(made) : made;
    });
  }
  const made: unknown = Reflect.get(pool, 'activeClients');
  if (made instanceof Map) for (const client of made.keys()) if (isObject(client)) guardedStart(client);
  return firestore;
}

/** The Pub/Sub client creates one generated client per service, on first use. */
export function guardedPubsub<Client extends object>(pubsub: Client): Client {
  const get: unknown = Reflect.get(pubsub, 'getClientAsync_');
  if (guarded.has(pubsub) || typeof get !== 'function') return pubsub;
  guarded.add(pubsub);
  Reflect.set(pubsub, 'getClientAsync_', async (...args: unknown[]): Promise<unknown> => {
    const made: unknown = await Reflect.apply(get, pubsub, args);
    return isObject(made) ? guardedStart(made) : made;
  });
  return pubsub;
}
