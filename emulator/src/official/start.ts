/**
 * Starts Google's Pub/Sub and Firestore emulators as `java` processes on the loopback interface. They keep their data
 * in memory. gcloud is not used to start them, because it leaves its Java child running when it is killed.
 */
import { freePorts } from '../free-ports.ts';
import { createGrpcClient } from '../edge/grpc-call.ts';
import { type FoundOfficial, findOfficial, type MissingOfficial } from './find.ts';
import type { OfficialService } from './jars.ts';
import { type LaunchedProcess, launch, PortInUseError } from './launch.ts';

export type OfficialOptions<S extends OfficialService> = Readonly<{
  /** Default: a free port. */
  port?: number;
  /** Receives every output line. The Firestore emulator prints a stack trace for each lock timeout. */
  log?: (line: string) => void;
  /** The result of `findOfficial`. By default, `findOfficial` is called. */
  found?: FoundOfficial<S> | MissingOfficial;
}>;

export type RunningOfficial = Readonly<{
  /** For PUBSUB_EMULATOR_HOST or FIRESTORE_EMULATOR_HOST. */
  address: string;
  port: number;
  pid: number | undefined;
  guardPid: number | undefined;
  /** Resolves when the emulator's processes have exited and its ports are free. Safe to call again. */
  close(): Promise<void>;
}>;

export type OfficialPubsub = RunningOfficial & Readonly<{ reset(): Promise<void> }>;

export type OfficialFirestore = RunningOfficial &
  Readonly<{
    /** Deletes every document of one database. The emulator cannot clear all databases at once. */
    reset(projectId: string, databaseId?: string): Promise<void>;
  }>;

const FIRESTORE_MAIN_CLASS = 'com.google.cloud.datastore.emulator.firestore.CloudFirestore';
/**
 * The number of times to try starting an emulator, because another process can take a free port before Java binds it.
 * Startup is retried only if the port was chosen automatically.
 */
const MAX_START_ATTEMPTS = 3;

/** Rejects if a requirement is missing, the port is in use, or the emulator is not ready within three minutes. */
export async function startOfficialPubsub(options: OfficialOptions<'pubsub'> = {}): Promise<OfficialPubsub> {
  const { java, jars } = requireInstalled(options.found ?? findOfficial({ services: ['pubsub'] }));
  const emulator = await startOnPort(options.port, ([port = 0]) =>
    launch({
      title: "Google's Pub/Sub emulator",
      command: java,
      args: [...JVM_FLAGS, '-jar', jars.pubsub, '--host=127.0.0.1', `--port=${port}`],
      port,
      readyLine: /Server started, listening on \d+/,
      answers: () => isResponding(port, '/google.pubsub.v1.Publisher/ListTopics', 'projects/p'),
      log: options.log ?? ignore,
    }),
  );
  return { ...emulator, reset: () => sendRequest('POST', `http://${emulator.address}/reset`) };
}

/** Works like `startOfficialPubsub`. The emulator always opens a second port for its web console. */
export async function startOfficialFirestore(
  options: OfficialOptions<'firestore'> = {},
): Promise<OfficialFirestore> {
  const { java, jars } = requireInstalled(options.found ?? findOfficial({ services: ['firestore'] }));
  const emulator = await startOnPort(options.port, ([port = 0, websocketPort]) =>
    launch({
      title: "Google's Firestore emulator",
      command: java,
      // Force English messages, and name the main class because gcloud's jar does not declare one.
      args: [
        ...JVM_FLAGS,
        '-Duser.language=en',
        '-cp',
        jars.firestore,
        FIRESTORE_MAIN_CLASS,
        '--host=127.0.0.1',
        `--port=${port}`,
        `--websocket_port=${websocketPort}`,
      ],
      port,
      readyLine: /Dev App Server is now running/,
      answers: () => isResponding(port, '/google.firestore.v1.Firestore/BeginTransaction', PROBE_DATABASE),
      log: options.log ?? ignore,
    }),
  );
  const documentsUrl = (projectId: string, databaseId: string): string =>
    `http://${emulator.address}/emulator/v1/projects/${projectId}/databases/${databaseId}/documents`;
  return {
    ...emulator,
    reset: (projectId, databaseId = '(default)') =>
      sendRequest('DELETE', documentsUrl(projectId, databaseId)),
  };
}

/** Without this flag, each JVM creates a temporary file that remains if the JVM is killed. */
const JVM_FLAGS = ['-XX:-UsePerfData'] as const;
/**
 * The database for the readiness probe. The probe begins an empty transaction, which locks nothing. Probing a missing
 * resource would fill the log with stack traces.
 */
const PROBE_DATABASE = 'projects/p/databases/(default)';
const ignore = (): void => undefined;

function requireInstalled<S extends OfficialService>(
  searchResult: FoundOfficial<S> | MissingOfficial,
): FoundOfficial<S> {
  if (!searchResult.ok) throw new Error(searchResult.missing);
  return searchResult;
}

async function startOnPort(
  requestedPort: number | undefined,
  launchEmulator: (ports: readonly number[]) => Promise<LaunchedProcess>,
): Promise<RunningOfficial> {
  for (let attempt = 1; ; attempt++) {
    const [freePort = 0, secondPort = 0] = await freePorts(2);
    const port = requestedPort ?? freePort;
    try {
      const launchedProcess = await launchEmulator([port, secondPort]);
      return { address: `127.0.0.1:${port}`, port, ...launchedProcess };
    } catch (error) {
      if (!(error instanceof PortInUseError) || requestedPort !== undefined || attempt === MAX_START_ATTEMPTS)
        throw error;
    }
  }
}

/**
 * Sends a gRPC request whose first field is `resource`, and returns whether the server responded. An error status
 * counts as a response, except for UNAVAILABLE and DEADLINE_EXCEEDED.
 */
async function isResponding(port: number, path: string, resource: string): Promise<boolean> {
  const resourceBytes = Buffer.from(resource);
  const probeClient = createGrpcClient(port, {
    probe: {
      path,
      requestStream: false,
      responseStream: false,
      // Protobuf: tag 1, length, bytes.
      requestSerialize: () => Buffer.concat([Buffer.from([0x0a, resourceBytes.length]), resourceBytes]),
      requestDeserialize: (reply: Buffer) => reply,
      responseSerialize: (reply: Buffer) => reply,
      responseDeserialize: (reply: Buffer) => reply,
    },
  });
  try {
    await probeClient.call('probe', {});
    return true;
  } catch (error) {
    const { code } = error as { code?: unknown };
    return code !== UNAVAILABLE && code !== DEADLINE_EXCEEDED;
  } finally {
    probeClient.close();
  }
}

const DEADLINE_EXCEEDED = 4;
const UNAVAILABLE = 14;

async function sendRequest(method: 'POST' | 'DELETE', url: string): Promise<void> {
  const reply = await fetch(url, { method });
  const text = await reply.text();
  if (!reply.ok) throw new Error(`${method} ${url} returned ${reply.status}: ${text.trim()}`);
}
