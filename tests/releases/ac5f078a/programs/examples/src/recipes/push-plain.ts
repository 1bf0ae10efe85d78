import { createServer, type Server } from 'node:http';
import { buffer } from 'node:stream/consumers';
import type { Endpoint } from './push-endpoint.ts';

export function plainServer(endpoint: Endpoint): Server {
  return createServer((request, response) => {
    const { method = '', headers } = request;
    buffer(request)
      .then((rawBody) => endpoint({ method, headers, rawBody }))
      .then(({ status, body }) =>
        response.writeHead(status, { 'content-type': 'application/json' }).end(body),
      )
      // The connection broke while the body was read: Pub/Sub delivers again.
      .catch(() => response.destroy());
  });
}
