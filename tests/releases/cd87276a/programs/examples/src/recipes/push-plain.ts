import { createServer, type Server } from 'node:http';
import { buffer } from 'node:stream/consumers';
import type { Endpoint } from './push-endpoint.ts';

export function plainServer(endpoint: Endpoint): Server {
  // An unwrapped push carries up to 126 KiB of attributes as headers. Node's default limit is 16 KiB.
  return createServer({ maxHeaderSize: 160 * 1024 }, (request, response) => {
    const { method = '', headers } = request;
    buffer(request)
      .then((rawBody) => endpoint({ method, headers, rawBody }))
      .then(({ status, body }) =>
        response.writeHead(status, { 'content-type': 'application/json' }).end(body),
      )
      // If the connection breaks while the body is being read, Pub/Sub redelivers the message.
      .catch(() => response.destroy());
  });
}
