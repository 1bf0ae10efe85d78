/** Starts servers on loopback, and forwards HTTP requests between them. */
import { once } from 'node:events';
import { type IncomingMessage, request, type ServerResponse } from 'node:http';
import type { AddressInfo, Server, Socket } from 'node:net';

/** Only the client closes an idle connection, so that it never reuses one that is being closed. */
export const KEEP_ALIVE: Readonly<{ keepAliveTimeout: number }> = { keepAliveTimeout: 0 };

/** Returns the port. The server and its connections close with `resources`. */
export async function listenOnLoopback(server: Server, resources: AsyncDisposableStack): Promise<number> {
  const sockets = new Set<Socket>();
  server.on('connection', (socket) => sockets.add(socket.once('close', () => sockets.delete(socket))));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  resources.defer(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  return (server.address() as AddressInfo).port;
}

export function forward(incoming: IncomingMessage, response: ServerResponse, url: string): void {
  const { method, headers } = incoming;
  const outgoing = request(url, { method, headers }, (reply) =>
    reply.pipe(response.writeHead(reply.statusCode ?? 502, reply.headers)),
  );
  incoming.pipe(outgoing.on('error', () => response.destroy()));
}
