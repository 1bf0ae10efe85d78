/**
 * A Cloud Tasks client with one call, CreateTask. `@google-cloud/tasks` reads JSON files by computed paths, so it cannot
 * load from a bundle. This client uses the same transport and credentials, through `google-gax`.
 */
import { type ClientStub, GrpcClient, grpc, routingHeader } from 'google-gax';
import { address, checkOptions, hostAndPort, text } from '../core/options.ts';
import { preventCredentialCrash } from '../google/client.ts';
import { GRPC_KEEPALIVE } from '../google/grpc-keepalive.ts';
import { CREATE_TASK_PROTO } from './cloud-tasks-proto.ts';

type CreateTaskRequest = Readonly<{ parent: string; task: object }>;

/** The part of Google's client that a task queue uses. `timeout` is in milliseconds. */
export type TaskCreator = Readonly<{
  createTask(request: CreateTaskRequest, options: { timeout: number }): Promise<unknown>;
  close(): Promise<void>;
}>;

type CreatorOptions = Readonly<{ projectId?: string; emulatorHost?: string | undefined }>;
type Address = Readonly<{ host: string; port: number }>;

type Stub = ClientStub & {
  createTask(
    request: CreateTaskRequest,
    metadata: grpc.Metadata,
    options: grpc.CallOptions,
    callback: (error: Error | null) => void,
  ): void;
};
type Services = Readonly<{ google: { cloud: { tasks: { v2: { CloudTasks: typeof ClientStub } } } } }>;

const DEFAULT_UNIVERSE = 'googleapis.com';
const SCOPES = ['https://www.googleapis.com/auth/cloud-platform'];

/** The clients of emulators, whose tasks may also call `http` URLs. */
export const emulatorClients: WeakSet<object> = new WeakSet();

/** Validates a client's options, and returns the emulator's address if there is one. */
export function emulatorOf(options: CreatorOptions): Address | undefined {
  checkOptions<{ projectId: string; emulatorHost: string }>(options, {
    projectId: text,
    emulatorHost: address,
  });
  return options.emulatorHost === undefined ? undefined : hostAndPort('emulatorHost', options.emulatorHost);
}

/** Validates the options now, and connects when the first task is created. */
export function taskCreator(options: CreatorOptions): TaskCreator {
  const emulator = emulatorOf(options);
  const client = preventCredentialCrash(new GrpcTaskCreator(() => connect(options.projectId, emulator)));
  if (emulator !== undefined) emulatorClients.add(client);
  return client;
}

/** It has the shape of a generated client, so that `preventCredentialCrash` classifies and forgets a failure to find credentials. */
class GrpcTaskCreator implements TaskCreator {
  stub: Promise<Stub> | undefined;
  readonly #connect: () => Promise<Stub>;
  #isClosed = false;

  constructor(connectStub: () => Promise<Stub>) {
    this.#connect = connectStub;
  }

  initialize(): Promise<Stub> {
    return (this.stub ??= this.#connect());
  }

  async createTask(request: CreateTaskRequest, { timeout }: { timeout: number }): Promise<void> {
    if (this.#isClosed) throw new Error('The Cloud Tasks client is closed.');
    const stub = await this.initialize();
    const metadata = new grpc.Metadata();
    // Google routes the call to the queue's region by this header.
    metadata.set('x-goog-request-params', routingHeader.fromParams({ parent: request.parent }));
    await new Promise<void>((resolve, reject) => {
      const deadline = Date.now() + timeout;
      stub.createTask(request, metadata, { deadline }, (error) => (error ? reject(error) : resolve()));
    });
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    (await this.stub?.catch(() => undefined))?.close();
  }
}

async function connect(projectId: string | undefined, emulator: Address | undefined): Promise<Stub> {
  const universeDomain = process.env['GOOGLE_CLOUD_UNIVERSE_DOMAIN'] ?? DEFAULT_UNIVERSE;
  const servicePath = `cloudtasks.${universeDomain}`;
  const channel =
    emulator === undefined
      ? { servicePath, port: 443, universeDomain, ...GRPC_KEEPALIVE }
      : {
          servicePath: emulator.host,
          port: emulator.port,
          sslCreds: grpc.credentials.createInsecure(),
          // Without it, google-gax searches for credentials to learn their universe.
          universeDomain: DEFAULT_UNIVERSE,
        };
  const gax = new GrpcClient({ ...channel, ...(projectId !== undefined && { projectId }) });
  // The settings of Google's generated clients.
  Object.assign(gax.auth, {
    useJWTAccessWithScope: true,
    defaultServicePath: servicePath,
    defaultScopes: SCOPES,
  });
  const { CloudTasks } = (gax.loadProtoJSON(CREATE_TASK_PROTO) as unknown as Services).google.cloud.tasks.v2;
  return (await gax.createStub(CloudTasks, channel, emulator !== undefined)) as Stub;
}
