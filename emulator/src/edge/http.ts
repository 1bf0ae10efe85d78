/**
 * HTTP/1 on the port of a gRPC server, as Google's emulators have it: scripts send REST requests to the address in
 * `PUBSUB_EMULATOR_HOST`, and wait for `GET /` to answer. Every request passes the guard against web pages first.
 */
import { createServer, type IncomingMessage, type Server } from 'node:http';
import type { Socket } from 'node:net';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { refusedForeign } from '../web-guard.ts';
import { forEach, runInTurns } from '../steps.ts';
import { type RestAnswer, restError } from './rest-error.ts';
import type { RestHandler } from './rest.ts';
import { invalidArgument, notFound } from './status.ts';

/** Above a publish request of 10 MB in base64. */
export const MAX_BODY_BYTES = 16 * 1024 * 1024;

/** How the preface of an HTTP/2 client begins (RFC 9113, 3.4), and no method of HTTP/1. */
const PREFACE = 'PRI';

/** Waits for the first bytes of a connection, puts them back, and says which protocol the client speaks. */
export function onProtocol(socket: Socket, take: (isHttp2: boolean) => void): void {
  const look = (): void => {
    const first = socket.read(PREFACE.length) as Buffer | null;
    if (first === null) return;
    socket.off('readable', look).unshift(first);
    take(first.toString('latin1') === PREFACE);
  };
  socket.on('readable', look).on('error', () => socket.destroy());
}

/** A server that listens nowhere: it is given connections with `emit('connection', socket)`. */
export function restServer(handle: RestHandler): Server {
  async function answer(request: IncomingMessage): Promise<RestAnswer> {
    const { method = 'GET', url = '/' } = request;
    const [path = '/', query = ''] = url.split(/\?(.*)/, 2);
    const body = await readBody(request, MAX_BODY_BYTES);
    if (body === undefined) throw invalidArgument(`The body has more than ${MAX_BODY_BYTES} bytes.`);
    return (
      (await handle(method, path, query, body)) ?? restError(notFound(`Method not found: ${method} ${path}`))
    );
  }
  return createServer({ keepAliveTimeout: 0 }, (request, response) => {
    if (refusedForeign(request, response)) return;
    if (request.url === '/') return void response.end('Ok\n');
    answer(request)
      .catch(restError)
      .then(({ status, body }) => {
        response.writeHead(status, { 'content-type': 'application/json' }).end(`${JSON.stringify(body)}\n`);
      })
      // The client has gone.
      .catch(() => response.destroy());
  });
}

/** Undefined for a body of more than `limit` bytes. */
export async function readBody(request: IncomingMessage, limit: number): Promise<Buffer | undefined> {
  const chunks: Buffer[] = [];
  let size = 0;
  for await (const chunk of request) {
    size += (chunk as Buffer).length;
    // The rest is read and thrown away, so that the answer can be sent.
    if (size <= limit) chunks.push(chunk as Buffer);
    // Node reads dozens of chunks in a turn, and V8 may answer each with milliseconds of garbage collection.
    if (chunks.length > 1) await nextTurn();
  }
  if (size > limit) return undefined;
  // Buffer.concat would copy a saved state of hundreds of megabytes in one turn.
  const body = Buffer.allocUnsafe(size);
  let filled = 0;
  await runInTurns(forEach(chunks, (chunk) => (filled += chunk.copy(body, filled))));
  return body;
}
