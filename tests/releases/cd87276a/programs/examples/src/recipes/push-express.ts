import { createServer, type Server } from 'node:http';
import express from 'express';
import type { Endpoint } from './push-endpoint.ts';

export function expressServer(endpoint: Endpoint): Server {
  const app = express();
  // Register this before express.json(), which consumes the body. A 10 MB message is 13.4 MB in base64.
  app.post('/push', express.raw({ type: () => true, limit: '16mb' }), async (request, response) => {
    const { method, headers, body: rawBody = Buffer.alloc(0) } = request;
    const { status, body } = await endpoint({ method, headers, rawBody });
    response.status(status).type('json').send(body);
  });
  // An unwrapped push carries up to 126 KiB of attributes as headers. Node's default limit is 16 KiB.
  return createServer({ maxHeaderSize: 160 * 1024 }, app);
}
