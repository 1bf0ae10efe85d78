/** Calls to a local server without a vendor's client: a small client made from the service's own definition. */
import {
  Client,
  type ClientDuplexStream,
  credentials,
  Metadata,
  type ServiceDefinition,
} from '@grpc/grpc-js';

export type Caller = Readonly<{
  /** Resolves with the answer, or with the list of all answers of a stream. Rejects with the server's ServiceError. */
  call(method: string, request: object): Promise<unknown>;
  /** Opens a stream in both directions, without a deadline. */
  stream(method: string, headers?: Readonly<Record<string, string>>): ClientDuplexStream<object, unknown>;
  close(): void;
}>;

/** `target`: `host:port`, or a port on the loopback interface. `limitMs`: the deadline of each call. */
export function caller(target: number | string, definition: ServiceDefinition, limitMs = 10_000): Caller {
  const address = typeof target === 'number' ? `127.0.0.1:${target}` : target;
  const client = new Client(address, credentials.createInsecure(), {
    // As large as the servers send (see grpc-server.ts).
    'grpc.max_receive_message_length': 32 * 1024 * 1024,
    // A new caller is a new connection.
    'grpc.use_local_subchannel_pool': 1,
  });
  const codecOf = (method: string) => {
    const rpc = definition[method];
    if (rpc === undefined) throw new Error(`no method ${method}`);
    return [rpc.path, rpc.requestSerialize, rpc.responseDeserialize] as const;
  };
  return {
    async call(method, request) {
      const [path, encode, decode] = codecOf(method);
      const options = { deadline: Date.now() + limitMs };
      const asked = [path, asIs, asIs, encode(request), metadataOf(), options] as const;
      if (definition[method]?.responseStream) {
        return await client
          .makeServerStreamRequest(...asked)
          .map((bytes: Buffer): unknown => decode(bytes))
          .toArray();
      }
      const reply = await new Promise<Buffer>((resolve, reject) => {
        client.makeUnaryRequest(...asked, (error, bytes) =>
          bytes === undefined ? reject(error) : resolve(bytes),
        );
      });
      return decode(reply);
    },
    stream: (method, headers) => client.makeBidiStreamRequest(...codecOf(method), metadataOf(headers)),
    close: () => client.close(),
  };
}

/** V8 keeps an ended call until its next full collection, so the call gets bytes, not the objects of a message. */
const asIs = (bytes: Buffer): Buffer => bytes;

/** As Google's server clients name themselves to an emulator; Google's Firestore emulator lists nothing for others. */
const metadataOf = (headers = {}): Metadata =>
  Metadata.fromHttp2Headers({ authorization: 'Bearer owner', ...headers });
