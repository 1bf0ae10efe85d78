/**
 * The fixture of a Cloud Tasks case: a separate server, a clock that is frozen until the case advances it, and a task
 * target. A case can call the server with Google's client over gRPC or REST, with raw RPCs, or with plain HTTP.
 * Dispatch deadlines use the same clock, so they pass without real waiting.
 */
import { CloudTasksClient } from '@google-cloud/tasks';
import { Client, credentials, type ServiceError } from '@grpc/grpc-js';
import { googleAuthLibrary } from 'google-gax';
import { startCloudTasks, type CloudTasksOptions } from '../../../../../emulator/src/cloud-tasks/index.ts';
import { cloudTasksDefinition } from '../../../../../emulator/src/edge/protos.ts';
import { createTokenSigner, type Identity } from '../../../../../emulator/src/identity.ts';
import { movableClock } from '../../../../../emulator/src/time/movable-clock.ts';
import { waitUntilIdle } from '../../../../../emulator/src/wait-until-idle.ts';
import type { World } from '../case.ts';
import { startTarget, type Target } from './target.ts';

type Json = Readonly<Record<string, unknown>>;

export type TasksWorld = World &
  Readonly<{
    /** The location's resource name, in the form `projects/P/locations/L`. */
    parent: string;
    /** The full name of the case's default queue. The queue does not exist until the case creates it. */
    queue: string;
    target: Target;
    identity: Identity;
    client(): CloudTasksClient;
    /** Returns Google's client in REST mode (`fallback: true`). */
    restClient(): Promise<CloudTasksClient>;
    /** Calls one RPC by name, such as `CreateTask`, without a client library. */
    call(rpc: string, request: object): Promise<Json>;
    /** Sends one HTTP request. `path` includes the query and starts with `/v2/projects/…`. */
    http(method: string, path: string, body?: unknown): Promise<Readonly<{ status: number; body: Json }>>;
    now(): number;
    /**
     * Advances the clock, and waits for the dispatches that become due along the way. With 0, it only waits for
     * dispatches in flight.
     */
    pass(milliseconds: number): Promise<void>;
    /** The routing of each App Engine request that the server dispatched. */
    routings: readonly object[];
    /** Starts another server with different settings. It is closed together with this fixture. */
    other(settings: Pick<CloudTasksOptions, 'maxTaskBytes'>): Promise<TasksWorld>;
  }>;

const PARENT = 'projects/demo-project/locations/us-central1';
const START_MS = Date.parse('2027-01-01T00:00:00.000Z');

/** The gRPC service definition. It is cached, so that each case does not load it again. */
let definition: ReturnType<typeof cloudTasksDefinition> | undefined;

export async function tasksWorld(settings: Partial<CloudTasksOptions> = {}): Promise<TasksWorld> {
  // Stops Google's client from trying to contact the Google Cloud metadata server.
  process.env['METADATA_SERVER_DETECTION'] = 'none';
  const clock = movableClock(() => waitUntilIdle(busy), { now: () => START_MS, after: () => () => {} });
  clock.freeze();
  const target = await startTarget(clock.now);
  const signer = createTokenSigner(clock);
  const routings: object[] = [];
  const tasks = await startCloudTasks({
    clock,
    deadlineClock: clock,
    identity: signer,
    appEngine(routing) {
      routings.push(routing);
      return target.url;
    },
    ...settings,
  });
  const closers: (() => Promise<unknown>)[] = [];
  /**
   * Returns the number of dispatches in flight. Requests that the target deliberately leaves open are not counted,
   * because they end only when their deadline passes.
   */
  function busy(): number {
    return Math.max(tasks.inFlight() - target.hanging(), 0);
  }

  let plain: Client | undefined;
  let client: CloudTasksClient | undefined;

  return {
    parent: PARENT,
    queue: `${PARENT}/queues/conformance`,
    target,
    identity: signer,
    routings,
    now: clock.now,
    client() {
      client ??= new CloudTasksClient({
        projectId: 'demo-project',
        apiEndpoint: '127.0.0.1',
        port: tasks.port,
        sslCreds: credentials.createInsecure(),
      });
      return client;
    },
    async restClient() {
      const made = new CloudTasksClient({
        projectId: 'demo-project',
        apiEndpoint: '127.0.0.1',
        port: tasks.port,
        protocol: 'http',
        fallback: true,
        authClient: new googleAuthLibrary.PassThroughClient(),
      });
      closers.push(() => made.close());
      return made;
    },
    call(rpc, request) {
      plain ??= new Client(tasks.address, credentials.createInsecure());
      return unary(plain, rpc, request);
    },
    async http(method, path, body) {
      const sent = body === undefined ? {} : { body: typeof body === 'string' ? body : JSON.stringify(body) };
      const answered = await fetch(`http://${tasks.address}${path}`, { method, ...sent });
      return { status: answered.status, body: (await answered.json()) as Json };
    },
    async pass(milliseconds) {
      await clock.advance(milliseconds);
    },
    async other(changed) {
      const made = await tasksWorld({ ...settings, ...changed });
      closers.push(() => made.close());
      return made;
    },
    async close() {
      plain?.close();
      await client?.close();
      for (const close of closers) await close();
      await tasks.close();
      await target.close();
      clock.close();
    },
  };
}

function unary(client: Client, rpc: string, request: object): Promise<Json> {
  definition ??= cloudTasksDefinition();
  const method = definition[rpc];
  if (method === undefined) throw new Error(`the protos have no method ${rpc}`);
  return new Promise((resolve, reject) => {
    const done = (error: ServiceError | null, reply?: object): void =>
      error === null ? resolve((reply ?? {}) as Json) : reject(error);
    client.makeUnaryRequest(
      method.path,
      method.requestSerialize,
      method.responseDeserialize as (bytes: Buffer) => object,
      request,
      done,
    );
  });
}
