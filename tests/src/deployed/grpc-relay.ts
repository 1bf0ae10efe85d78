/** Inspects the first request of each gRPC call, and then rejects the call or relays it to an emulator. */
import {
  type ClientHttp2Session,
  connect,
  createServer,
  type Http2Server,
  type IncomingHttpHeaders,
  type ServerHttp2Stream,
} from 'node:http2';
import { status } from '@grpc/grpc-js';
import { definitionOf } from '../../../emulator/src/edge/protos.ts';
import type { Api, Call, Rejection } from './call-rules.ts';

const APIS: Readonly<Record<string, Api>> = { pubsub: 'pubsub', firestore: 'firestore', cloudtasks: 'tasks' };
/** A compression flag and a 32-bit length precede each message. */
const PREFIX_BYTES = 5;
const WINDOW_BYTES = 1_048_576;
/** Node's default of 10 MB per connection is too small for a backlog of large messages. */
const SESSION_OPTIONS = { maxSessionMemory: 2_000 };

/** `inspect` may change the task of a request. A call is dropped if its client cancels it during `inspect`. */
export function createGrpcRelay(
  addresses: Readonly<Record<Api, string>>,
  inspect: (call: Call) => Promise<Rejection | undefined>,
): Http2Server {
  const settings = { maxConcurrentStreams: 100, initialWindowSize: WINDOW_BYTES };
  return createServer({ ...SESSION_OPTIONS, settings }).on('session', (session) => {
    // A connection belongs to one host name, and so to one emulator.
    let emulator: ClientHttp2Session | undefined;
    session.setLocalWindowSize(WINDOW_BYTES);
    session.once('close', () => emulator?.destroy());
    session.on('stream', (stream, headers) => {
      stream.on('error', () => undefined);
      const api = APIS[headers[':authority']?.split('.')[0] ?? ''];
      const method = headers[':path']?.split('/').at(-1) ?? '';
      const rpc = api && definitionOf(api)[method];
      if (!api || !rpc)
        return reject(stream, { code: status.UNIMPLEMENTED, reason: 'the method is unknown' });
      onFirstMessage(stream, async (message, received) => {
        const request = rpc.requestDeserialize(message) as Call['request'];
        const rejection = await inspect({ api, method, isStream: rpc.requestStream, headers, request });
        if (stream.closed || stream.destroyed) return;
        if (rejection) return reject(stream, rejection);
        emulator ??= connect(`http://${addresses[api]}`, SESSION_OPTIONS).on('error', () =>
          session.destroy(),
        );
        relay(stream, headers, emulator, request.task ? addPrefix(rpc.requestSerialize(request)) : received);
      });
    });
  });
}

/** Pauses the stream after its first message. `received` has all bytes that were read. */
function onFirstMessage(
  stream: ServerHttp2Stream,
  listener: (message: Buffer, received: Buffer) => Promise<void>,
): void {
  const chunks: Buffer[] = [];
  let length = 0;
  let end: number | undefined;
  stream.on('data', function collect(chunk: Buffer) {
    chunks.push(chunk);
    length += chunk.length;
    if (length < PREFIX_BYTES) return;
    end ??= PREFIX_BYTES + Buffer.concat(chunks, PREFIX_BYTES).readUInt32BE(1);
    if (length < end || stream.closed) return;
    stream.pause().off('data', collect);
    const received = Buffer.concat(chunks);
    void listener(received.subarray(PREFIX_BYTES, end), received);
  });
}

function addPrefix(message: Buffer): Buffer {
  const prefix = Buffer.alloc(PREFIX_BYTES);
  prefix.writeUInt32BE(message.length, 1);
  return Buffer.concat([prefix, message]);
}

function reject(stream: ServerHttp2Stream, { code, reason }: Rejection): void {
  const headers = {
    'content-type': 'application/grpc',
    'grpc-status': code,
    'grpc-message': encodeURI(reason),
  };
  stream.resume().respond(headers, { endStream: true });
}

function relay(
  stream: ServerHttp2Stream,
  headers: IncomingHttpHeaders,
  emulator: ClientHttp2Session,
  received: Buffer,
): void {
  const upstream = emulator.request({ ...headers, ':scheme': 'http', authorization: 'Bearer owner' });
  let trailers: IncomingHttpHeaders = { 'grpc-status': String(status.UNAVAILABLE) };
  upstream.on('error', () => stream.destroy()).once('trailers', (sent) => (trailers = sent));
  upstream.once('response', (response) => {
    if (stream.closed || stream.destroyed) return;
    if ('grpc-status' in response) return stream.respond(response, { endStream: true });
    stream.respond(response, { waitForTrailers: true });
    upstream.pipe(stream.once('wantTrailers', () => stream.sendTrailers(trailers)));
  });
  upstream.write(received);
  stream.once('close', () => upstream.destroy()).pipe(upstream);
}
