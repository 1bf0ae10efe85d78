/**
 * A minimal gRPC client, built from a service definition, for calling a local server without Google's client libraries.
 */
import {
  Client,
  type ClientDuplexStream,
  credentials,
  Metadata,
  type ServiceDefinition,
} from '@grpc/grpc-js';

export type GrpcClient = Readonly<{
  /** Resolves with the response, or with all responses of a stream. Rejects with the server's ServiceError. */
  call(method: string, request: object): Promise<unknown>;
  /** Opens a bidirectional stream without a deadline. */
  stream(method: string, headers?: Readonly<Record<string, string>>): ClientDuplexStream<object, unknown>;
  close(): void;
}>;

/** `target` is `host:port` or a loopback port. `timeoutMs` is the deadline of each call. */
export function createGrpcClient(
  target: number | string,
  definition: ServiceDefinition,
  timeoutMs = 10_000,
): GrpcClient {
  const address = typeof target === 'number' ? `127.0.0.1:${target}` : target;
  const client = new Client(address, credentials.createInsecure(), {
    // Matches the servers' send limit (see grpc-server.ts).
    'grpc.max_receive_message_length': 32 * 1024 * 1024,
    // Gives each client its own connection.
    'grpc.use_local_subchannel_pool': 1,
  });
  const codecOf = (method: string) => {
    const rpc = definition[method];
    if (rpc === undefined) throw new Error(`no method ${method}`);
    return [rpc.path, rpc.requestSerialize, rpc.responseDeserialize] as const;
  };
  return {
    async call(method, request) {
      const [path, encodeRequest, decodeResponse] = codecOf(method);
      const options = { deadline: Date.now() + timeoutMs };
      const requestArgs = [
        path,
        passThrough,
        passThrough,
        encodeRequest(request),
        metadataOf(),
        options,
      ] as const;
      if (definition[method]?.responseStream) {
        return await client
          .makeServerStreamRequest(...requestArgs)
          .map((bytes: Buffer): unknown => decodeResponse(bytes))
          .toArray();
      }
      const reply = await new Promise<Buffer>((resolve, reject) => {
        client.makeUnaryRequest(...requestArgs, (error, bytes) =>
          bytes === undefined ? reject(error) : resolve(bytes),
        );
      });
      return decodeResponse(reply);
    },
    stream: (method, headers) => client.makeBidiStreamRequest(...codecOf(method), metadataOf(headers)),
    close: () => client.close(),
  };
}

/**
 * A no-op serializer. Messages are encoded and decoded outside the gRPC call, because a finished call and any objects
 * that it references stay in memory until V8's next full garbage collection.
 */
const passThrough = (bytes: Buffer): Buffer => bytes;

/** Google's server clients send this header to emulators. Without it, Google's Firestore emulator lists nothing. */
const metadataOf = (headers = {}): Metadata =>
  Metadata.fromHttp2Headers({ authorization: 'Bearer owner', ...headers });
