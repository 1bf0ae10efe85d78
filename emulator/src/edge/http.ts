/**
 * Serves HTTP/1 on a gRPC server's port, like Google's emulators. Scripts send REST requests to `PUBSUB_EMULATOR_HOST`
 * and poll `GET /` for readiness. Every request is first checked for a cross-site origin.
 */
import { createServer, type IncomingMessage, type Server } from 'node:http';
import type { Socket } from 'node:net';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { rejectIfCrossSite } from '../web-guard.ts';
import { forEach, runInTurns } from '../steps.ts';
import { type RestResponse, restError } from './rest-error.ts';
import type { RestHandler } from './rest.ts';
import { invalidArgument, notFound } from './status.ts';

/** Large enough for a 10 MB publish request in base64. */
export const MAX_BODY_BYTES = 16 * 1024 * 1024;

/** The start of the HTTP/2 client preface (RFC 9113, 3.4). No HTTP/1 method starts with it. */
const HTTP2_PREFACE_START = 'PRI';

/** Peeks at a connection's first bytes and reports whether the client uses HTTP/2. */
export function detectProtocol(socket: Socket, onDetected: (isHttp2: boolean) => void): void {
  const peekFirstBytes = (): void => {
    const firstBytes = socket.read(HTTP2_PREFACE_START.length) as Buffer | null;
    if (firstBytes === null) return;
    socket.off('readable', peekFirstBytes).unshift(firstBytes);
    onDetected(firstBytes.toString('latin1') === HTTP2_PREFACE_START);
  };
  socket.on('readable', peekFirstBytes).on('error', () => socket.destroy());
}

/** Creates a server that does not listen. Pass it connections with `emit('connection', socket)`. */
export function restServer(restHandler: RestHandler): Server {
  async function handleRequest(request: IncomingMessage): Promise<RestResponse> {
    const { method = 'GET', url = '/' } = request;
    const [path = '/', query = ''] = url.split(/\?(.*)/, 2);
    const body = await readBody(request, MAX_BODY_BYTES);
    if (body === undefined) throw invalidArgument(`The body has more than ${MAX_BODY_BYTES} bytes.`);
    return (
      (await restHandler(method, path, query, body)) ??
      restError(notFound(`Method not found: ${method} ${path}`))
    );
  }
  return createServer({ keepAliveTimeout: 0 }, (request, response) => {
    if (rejectIfCrossSite(request, response)) return;
    if (request.url === '/') return void response.end('Ok\n');
    handleRequest(request)
      .catch(restError)
      .then(({ status, body }) => {
        response.writeHead(status, { 'content-type': 'application/json' }).end(`${JSON.stringify(body)}\n`);
      })
      // The client has disconnected.
      .catch(() => response.destroy());
  });
}

/** Returns undefined if the body exceeds `limit` bytes. */
export async function readBody(request: IncomingMessage, limit: number): Promise<Buffer | undefined> {
  const chunks: Buffer[] = [];
  let bodyBytes = 0;
  for await (const chunk of request) {
    bodyBytes += (chunk as Buffer).length;
    // Data beyond the limit is read and discarded, so that a response can still be sent.
    if (bodyBytes <= limit) chunks.push(chunk as Buffer);
    // Yields to the event loop, because Node reads dozens of chunks per turn and each may cause milliseconds of garbage
    // collection.
    if (chunks.length > 1) await nextTurn();
  }
  if (bodyBytes > limit) return undefined;
  // Copies in steps, because Buffer.concat would block the event loop for a saved state of hundreds of megabytes.
  const body = Buffer.allocUnsafe(bodyBytes);
  let offset = 0;
  await runInTurns(forEach(chunks, (chunk) => (offset += chunk.copy(body, offset))));
  return body;
}
