/**
 * Shared setup for the Firestore tests: a server on a free port, real clients, and raw calls for requests that the
 * client library would not send. A test can pass a manual clock. `close()` closes everything.
 */
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { Firestore } from '@google-cloud/firestore';
import { Client, credentials, Metadata, type MethodDefinition, type ServiceError } from '@grpc/grpc-js';
import { type Clock, systemClock } from '../time/clock.ts';
import { type FirestoreOptions, type RunningFirestore, startFirestore } from './index.ts';
import { firestoreDefinition } from '../edge/protos.ts';

/** One response to a raw call. A unary method returns one, and a stream returns any number. */
export type Answer = Readonly<Record<string, unknown>>;

export type TestBed = Readonly<{
  server: RunningFirestore;
  db: Firestore;
  /** Another client, with its own connection. */
  client(projectId?: string, databaseId?: string): Firestore;
  /** Makes a raw gRPC call. Rejects with the gRPC status. Aborting `cancel` cancels the call. */
  call(method: string, request: object, cancel?: AbortSignal): Promise<readonly Answer[]>;
  /** Opens a separate connection for raw calls. `cut()` breaks it as if the client process had died. */
  raw(): Promise<Readonly<{ call: TestBed['call']; cut(): void }>>;
  close(): Promise<void>;
}>;

/** Starts a server and a client. `close` throws if the server logged an internal error, which fails the test. */
export async function testBed(
  clock: Clock = systemClock(),
  options: Pick<FirestoreOptions, 'faults' | 'indexes' | 'ttl'> = {},
): Promise<TestBed> {
  const faults: string[] = [];
  const server = await startFirestore({
    indexes: { mode: 'off' },
    ...options,
    clock,
    log: (line) => faults.push(line),
  });
  const definition = firestoreDefinition();
  const clients: Firestore[] = [];
  const raw = new Client(server.address, credentials.createInsecure());
  const client = (projectId = 'test-project', databaseId = '(default)'): Firestore => {
    // The client reads FIRESTORE_EMULATOR_HOST when it is created, and then needs no credentials. Its search for a
    // Google Cloud metadata server is disabled, because the tests have none.
    process.env['FIRESTORE_EMULATOR_HOST'] = server.address;
    process.env['METADATA_SERVER_DETECTION'] = 'none';
    const firestore = new Firestore({ projectId, databaseId });
    clients.push(firestore);
    return firestore;
  };
  const callsOn =
    (connection: Client): TestBed['call'] =>
    (name, request, cancel) => {
      const method = definition[name];
      if (method === undefined) throw new Error(`no method ${name}`);
      return rawCall(connection, method, request, cancel);
    };
  return {
    server,
    db: client(),
    client,
    call: callsOn(raw),
    async raw() {
      const line = await cuttable(server.port);
      const own = new Client(`127.0.0.1:${line.port}`, credentials.createInsecure());
      return {
        call: callsOn(own),
        cut() {
          line.cut();
          own.close();
        },
      };
    },
    async close() {
      raw.close();
      await Promise.all(clients.map((each) => each.terminate()));
      await server.close();
      if (faults.length > 0) throw new Error(`the server failed: ${faults.join('\n')}`);
    },
  };
}

/**
 * Starts a TCP proxy to the server whose connections a test can break. Closing the client is not enough, because
 * grpc-js keeps its connection open for a while.
 */
export async function cuttable(port: number): Promise<Readonly<{ port: number; cut(): void; drop(): void }>> {
  const sockets = new Set<Socket>();
  const relay = createServer((near) => {
    const far = connect(port, '127.0.0.1');
    for (const socket of [near, far]) {
      sockets.add(socket);
      socket.on('error', () => socket.destroy());
    }
    near.pipe(far).pipe(near);
  });
  await new Promise<void>((resolve) => relay.listen(0, '127.0.0.1', resolve));
  const drop = (): void => {
    for (const socket of sockets) socket.destroy();
    sockets.clear();
  };
  return {
    port: (relay.address() as AddressInfo).port,
    /** Breaks the current connections but keeps accepting new connections. */
    drop,
    cut() {
      relay.close();
      drop();
    },
  };
}

function rawCall(
  raw: Client,
  method: MethodDefinition<object, unknown>,
  request: object,
  cancel: AbortSignal | undefined,
): Promise<readonly Answer[]> {
  const { path, requestSerialize, responseDeserialize, responseStream } = method;
  return new Promise((resolve, reject) => {
    if (responseStream) {
      const answers: Answer[] = [];
      const call = raw.makeServerStreamRequest(
        path,
        requestSerialize,
        responseDeserialize,
        request,
        new Metadata(),
      );
      cancel?.addEventListener('abort', () => call.cancel());
      call.on('data', (answer: Answer) => answers.push(answer));
      call.on('error', (error: ServiceError) => reject(error));
      call.on('end', () => resolve(answers));
      return;
    }
    const call = raw.makeUnaryRequest(
      path,
      requestSerialize,
      responseDeserialize,
      request,
      new Metadata(),
      (error, answer) => (error === null ? resolve([answer as Answer]) : reject(error)),
    );
    cancel?.addEventListener('abort', () => call.cancel());
  });
}
