/** The ways to call a Pub/Sub server: the real client, unary calls by method name, and streams. */
import { PubSub } from '@google-cloud/pubsub';
import {
  type Client,
  type ClientDuplexStream,
  credentials,
  makeGenericClientConstructor,
  type ServiceDefinition,
  status,
} from '@grpc/grpc-js';
import { pubsubServiceDefinitions } from '../../../../../emulator/src/edge/protos.ts';
import type {
  ReceivedMessage,
  StreamingPullRequest,
  StreamingPullResponse,
} from '../../../../../emulator/src/pubsub/wire.ts';

type Fields = Readonly<Record<string, unknown>>;
export type Answer = Readonly<Record<string, unknown>>;

export type Stream = Readonly<{
  send(request: Partial<StreamingPullRequest>): void;
  responses: StreamingPullResponse[];
  received(): readonly ReceivedMessage[];
  /** Closes the client's side of the stream. */
  end(): void;
  /** Resolves with the stream's final status code. 0 is OK. */
  ended: Promise<number>;
}>;

export type Calls = Readonly<{
  pubsub: PubSub;
  /**
   * Calls a unary method of Publisher, Subscriber, SchemaService or IAMPolicy. On failure, the error's `code` is the
   * gRPC status.
   */
  call(method: string, request: Fields): Promise<Answer>;
  /** Opens a StreamingPull and sends its first request. */
  stream(first: Partial<StreamingPullRequest>): Stream;
}>;

type Unary = (
  request: Fields,
  options: Readonly<{ deadline: number }>,
  callback: (error: Error | null, answer: Answer) => void,
) => void;
type Duplex = () => ClientDuplexStream<Partial<StreamingPullRequest>, StreamingPullResponse>;

/**
 * The deadline of each unary call, after which the case fails. It is longer than any server keeps an empty Pull open.
 */
const DEADLINE_MS = 50_000;
const ANY_SIZE = { 'grpc.max_receive_message_length': -1, 'grpc.max_send_message_length': -1 };

const definitions = (): readonly ServiceDefinition[] => Object.values(pubsubServiceDefinitions());

export type Connection = Calls & Readonly<{ close(): Promise<void> }>;

/** Makes unary calls with the endpoint and credentials of a client, which stays open. */
export function throughClient(pubsub: PubSub): Connection {
  const call: Calls['call'] = (name, request) =>
    new Promise((resolve, reject) => {
      const client = name in pubsubServiceDefinitions().publisher ? 'PublisherClient' : 'SubscriberClient';
      const method = name.replace(/^./, (first) => first.toLowerCase());
      // With returnImmediately, the service often returns no messages although it has some.
      const reqOpts = name === 'Pull' ? { ...request, returnImmediately: false } : request;
      pubsub.request<Answer>({ client, method, reqOpts }, (error, answer) => {
        if (name === 'Pull' && error?.code === status.DEADLINE_EXCEEDED) resolve({ receivedMessages: [] });
        else if (error) reject(error);
        else resolve(answer ?? {});
      });
    });
  const stream = (): never => {
    throw new Error('A client makes no plain streaming calls.');
  };
  return { pubsub, call, stream, close: async () => {} };
}

export function connect(address: string, project: string): Connection {
  // Without this, the client probes for Google's metadata server and logs a warning.
  process.env['METADATA_SERVER_DETECTION'] = 'none';
  const pubsub = new PubSub({ apiEndpoint: address, projectId: project });
  const clients = new Map<ServiceDefinition, Client>();
  const methodOf = (method: string): unknown => {
    const definition = definitions().find((each) => method in each);
    if (definition === undefined) throw new Error(`no service has the method ${method}`);
    let client = clients.get(definition);
    if (client === undefined) {
      const Generic = makeGenericClientConstructor(definition, 'PubSub');
      client = new Generic(address, credentials.createInsecure(), ANY_SIZE);
      clients.set(definition, client);
    }
    const methods = client as unknown as Record<string, (...args: unknown[]) => unknown>;
    return methods[method]?.bind(client);
  };
  const open: Stream[] = [];
  return {
    pubsub,
    call: (method, request) =>
      new Promise((resolve, reject) => {
        const options = { deadline: Date.now() + DEADLINE_MS };
        (methodOf(method) as Unary)(request, options, (error, answer) =>
          error === null ? resolve(answer) : reject(error),
        );
      }),
    stream(first) {
      const duplex = (methodOf('StreamingPull') as Duplex)();
      const responses: StreamingPullResponse[] = [];
      duplex.on('data', (response: StreamingPullResponse) => responses.push(response));
      duplex.on('error', () => {});
      const ended = new Promise<number>((resolve) => duplex.on('status', ({ code }) => resolve(code)));
      const made: Stream = {
        send: (request) => void duplex.write(request),
        responses,
        received: () => responses.flatMap(({ receivedMessages = [] }) => receivedMessages),
        end: () => duplex.end(),
        ended,
      };
      duplex.write(first);
      open.push({ ...made, end: () => duplex.cancel() });
      return made;
    },
    async close() {
      for (const each of open) each.end();
      for (const client of clients.values()) client.close();
      await pubsub.close();
    },
  };
}
