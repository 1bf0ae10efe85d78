/**
 * Keeps missing credentials from crashing the process.
 *
 * A generated Google client looks for credentials on its first call. If that fails, the call rejects, but so does a
 * second, unhandled promise (`this.initialize().catch((err) => { throw err; })`), which ends the process. The client
 * also caches the failure forever. These wrappers handle the second promise and clear the cached failure.
 *
 * A global rejection listener would also prevent the crash, but it would hide the bugs of the user's own program.
 */

type InitializableClient = { initialize(): Promise<unknown> };

/** https://grpc.io/docs/guides/status-codes/ */
const UNAUTHENTICATED = 16;

const patchedClients = new WeakSet<object>();

/** Patches and returns the client. A second call changes nothing. */
export function preventCredentialCrash<Client extends object>(client: Client): Client {
  if (patchedClients.has(client) || !hasInitializeMethod(client)) return client;
  patchedClients.add(client);
  const initialize = client.initialize.bind(client);
  return Object.assign(client, { initialize: () => handleInitializeFailure(client, initialize()) });
}

function handleInitializeFailure(client: InitializableClient, stub: Promise<unknown>): Promise<unknown> {
  const handledStub = stub.catch((error: unknown) => {
    for (const [name, value] of Object.entries<unknown>(client)) {
      if (value === stub) Reflect.set(client, name, undefined);
    }
    // Without a code, Firestore's client retries for eight seconds, and a timeout then hides the real error.
    if (error instanceof Error && !('code' in error)) Object.assign(error, { code: UNAUTHENTICATED });
    throw error;
  });
  // Older clients call `this.initialize()` and ignore the result.
  handledStub.then(undefined, () => undefined);
  const catchAndMarkHandled = (onFailure: (error: unknown) => unknown): Promise<unknown> => {
    const next = handledStub.then(undefined, onFailure);
    next.then(undefined, () => undefined);
    return next;
  };
  return Object.assign(handledStub, { catch: catchAndMarkHandled });
}

const isObject = (value: unknown): value is object => typeof value === 'object' && value !== null;
const hasInitializeMethod = (client: object): client is InitializableClient =>
  typeof Reflect.get(client, 'initialize') === 'function';

/**
 * Firestore creates generated clients on demand in a private pool. If a version has no such pool, nothing is patched.
 */
export function preventFirestoreCredentialCrash<Client extends object>(firestore: Client): Client {
  const pool: unknown = Reflect.get(firestore, '_clientPool');
  if (patchedClients.has(firestore) || typeof pool !== 'object' || pool === null) return firestore;
  patchedClients.add(firestore);
  const factory: unknown = Reflect.get(pool, 'clientFactory');
  if (typeof factory === 'function') {
    Reflect.set(pool, 'clientFactory', (...args: unknown[]): unknown => {
      const createdClient: unknown = Reflect.apply(factory, pool, args);
      return isObject(createdClient) ? preventCredentialCrash(createdClient) : createdClient;
    });
  }
  const activeClients: unknown = Reflect.get(pool, 'activeClients');
  if (activeClients instanceof Map)
    for (const client of activeClients.keys()) if (isObject(client)) preventCredentialCrash(client);
  return firestore;
}

/** The Pub/Sub client creates one generated client per service, on first use. */
export function preventPubsubCredentialCrash<Client extends object>(pubsub: Client): Client {
  const getClient: unknown = Reflect.get(pubsub, 'getClientAsync_');
  if (patchedClients.has(pubsub) || typeof getClient !== 'function') return pubsub;
  patchedClients.add(pubsub);
  Reflect.set(pubsub, 'getClientAsync_', async (...args: unknown[]): Promise<unknown> => {
    const client: unknown = await Reflect.apply(getClient, pubsub, args);
    return isObject(client) ? preventCredentialCrash(client) : client;
  });
  return pubsub;
}
