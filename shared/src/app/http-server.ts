/** The HTTP server of a service that has no server of its own. */
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { Readable } from 'node:stream';

type RequestHandler = (request: Request) => Promise<Response>;

/** Returns a function that closes the server and its connections. A busy port ends the process, as for any server. */
export function listen(port: number, host: string, handleRequest: RequestHandler): () => void {
  // The platform closes idle connections. An instance that regains CPU could otherwise close one that is in use again.
  const server = createServer({ keepAliveTimeout: 0 }, (incoming, outgoing) => {
    respond(incoming, outgoing, handleRequest).catch(() => outgoing.destroy());
  });
  server.listen(port, host);
  return () => server.close().closeAllConnections();
}

async function respond(
  incoming: IncomingMessage,
  outgoing: ServerResponse,
  handleRequest: RequestHandler,
): Promise<void> {
  if (incoming.method !== 'POST') return void outgoing.writeHead(405, { allow: 'POST' }).end();
  const disconnectController = new AbortController();
  outgoing.once('close', () => outgoing.writableEnded || disconnectController.abort());
  const response = await handleRequest(
    new Request(new URL(incoming.url ?? '/', 'http://service'), {
      method: 'POST',
      headers: incoming.headers as Record<string, string>,
      body: Readable.toWeb(incoming) as ReadableStream,
      duplex: 'half',
      signal: disconnectController.signal,
    }),
  );
  const body = await response.text();
  // The rest of a rejected body would block the connection's next request.
  if (!incoming.complete) outgoing.setHeader('connection', 'close');
  outgoing.writeHead(response.status, Object.fromEntries(response.headers)).end(body);
}
